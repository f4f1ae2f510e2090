/* private_history.h - finds out whether a key that no longer exists was private.
 *
 * The answer comes from the log, so the mark is forgotten when its changes are trimmed. */
#ifndef DELIVERY_DIFF_PRIVATE_HISTORY_H
#define DELIVERY_DIFF_PRIVATE_HISTORY_H

#include "client/changeagent.h"
#include "common/bytes.h"

/* Sets `*is_private` from the last value of the key. Returns an error of ca_history. */
enum ca_code private_history_of_key(struct ca *ca, struct span key, bool *is_private);

/* The same for the file that a key under `prefix` belongs to, which may have been large or not: the
 * newest value of the key, of the file's own key and of its index decides. */
enum ca_code private_history_of_file(struct ca *ca, const char *prefix, struct span key,
                                     bool *is_private);

/* For many keys, most of which never existed. Set the first three members, and zero the rest. */
struct private_history {
    struct ca *ca;
    const char *prefix;
    uint64_t key_count; /* at most this many keys are asked about */
    uint64_t question_count;
    char **keys; /* the deleted ones and the indexes, sorted; listed only after many questions */
    size_t count;
};

/* The same as private_history_of_key, for a key under the prefix. The index of a large file of that
 * name counts too. */
enum ca_code private_history_find(struct private_history *history, const char *key,
                                  bool *is_private);
void private_history_close(struct private_history *history);

#endif
