/* renewal_check.h - recognizes a published credentials file that its client would reject, or that
 * would be the last one that it receives. */
#ifndef DELIVERY_SOURCE_RENEWAL_CHECK_H
#define DELIVERY_SOURCE_RENEWAL_CHECK_H

#include "client/changeagent.h"

/* Returns true if both rows are credentials files for one key, and only the first may watch
 * `prefix` or its own key. `from` may be NULL. */
bool renewal_check_locks_out(const struct ca_row *from, const struct ca_row *to,
                             const char *prefix);

/* The files of one publish that would do one kind of harm. */
struct renewal_harm {
    uint64_t count;
    const char *path, *reason; /* of the first; borrowed */
};

struct renewal_check {
    struct renewal_harm rejected, locked_out;
};

/* Notes the file at `path` if both rows are credentials without a secret, and their client would
 * reject the second one, or might not reach the nodes of `ca` with it. `from` may be NULL. */
void renewal_check_add(struct renewal_check *check, const struct ca *ca, const char *path,
                       const struct ca_row *from, const struct ca_row *to);

/* Prints a warning for each kind of harm that was noted. */
void renewal_check_warn(const struct renewal_check *check);

#endif
