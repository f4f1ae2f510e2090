/* split_check.h - finds out whether a validator covers a file that is about to be stored in parts.
 *
 * Such a validator could not check the file, because it would only see the individual parts. Only
 * operators may list validators. Any other client sends a dry run that writes a dummy value to the
 * file's key. The dry run detects a validator only if the validator rejects the dummy value. */
#ifndef DELIVERY_PUBLISH_SPLIT_CHECK_H
#define DELIVERY_PUBLISH_SPLIT_CHECK_H

#include "client/operate.h"
#include "delivery/diff/differences.h"
#include "protocol/log/change.h"

/* Set the first member, and zero the rest. */
struct split_check {
    struct ca *ca;
    struct ca_validators *validators; /* NULL until split_check_is_covered is first called */
    bool is_listed;                   /* false if this client may not list validators */
    uint64_t next_rehearsal_ms;
    struct ca_error error;
};

/* Returns true if the difference creates the index key of a split file. In that case, sets `*name`
 * to the key that the file would have if it were not split. `*name` borrows from the difference. */
bool split_check_begins_file(const struct difference *difference, struct span *name);

/* Sets `*is_covered` if a validator applies to the key and the tags in `file`. Returns false, with
 * the cause in `check->error`, if a request to the cluster fails. */
bool split_check_is_covered(struct split_check *check, const struct change *file, bool *is_covered);
void split_check_close(struct split_check *check);

#endif
