/* private_history.h - finds out whether a key that no longer exists was private.
 *
 * The answer comes from the key's past changes in the log. Once the key's deletion has been trimmed
 * from the log, the key no longer counts as private. */
#ifndef DELIVERY_DIFF_PRIVATE_HISTORY_H
#define DELIVERY_DIFF_PRIVATE_HISTORY_H

#include "client/changeagent.h"
#include "common/string_table.h"

/* Sets `*is_private` from the last value of the key. Returns an error of ca_history. */
enum ca_code private_history_of_key(struct ca *ca, struct span key, bool *is_private);

/* Like private_history_of_key, for the file that a key under `prefix` belongs to. A file is stored
 * either under a single key, or split into parts that an index key describes (split_file.h). Three
 * keys are therefore checked: `key`, the key of the unsplit file, and the index key. The result
 * comes from whichever has the newest value. */
enum ca_code private_history_of_file(struct ca *ca, const char *prefix, struct span key,
                                     bool *is_private);

enum { PRIVATE_HISTORY_BATCH = 64 };

/* A cache for checking many keys, most of which never existed. It is safe to close a zeroed
 * struct. */
struct private_history {
    struct ca *ca;
    const char *prefix;
    struct string_table unmarked; /* keys whose history has shown that they were not private */
    /* Keys collected by listing the prefix's changes, page by page, up to the change id
     * `listed_to`. Only deleted keys and the index keys of split files are collected. */
    struct string_table listed;
    struct string_table targets; /* the keys of symbolic link targets that have been looked up */
    /* One byte per entry of `targets`: private, not private or unknown. */
    struct bytes target_marks;
    uint64_t listed_to;
    bool is_list_complete;
    bool is_trimmed;         /* the log was trimmed, so `listed` can never be complete */
    uint32_t question_count; /* keys looked up since the last page of `listed` was read */
};

void private_history_open(struct private_history *history, struct ca *ca, const char *prefix);

/* Looks up as many as PRIVATE_HISTORY_BATCH keys in one batch, which makes later calls of
 * private_history_find for these keys faster. Returns an error of ca_list_keys or of
 * key_probes.h. */
enum ca_code private_history_prefetch(struct private_history *history, const char *const *keys,
                                      uint32_t count);

/* The same as private_history_of_key, for a key under the prefix. The key also counts as private if
 * a split file with the same name had a private index key. */
enum ca_code private_history_find(struct private_history *history, const char *key,
                                  bool *is_private);

/* The same as private_history_of_file for keys[0], which is the target of a symbolic link. The
 * remaining keys are the targets that the caller will ask about next, and are prefetched in the
 * same batch. `count` is at most PRIVATE_HISTORY_BATCH. */
enum ca_code private_history_of_target(struct private_history *history, const char *const *keys,
                                       uint32_t count, bool *is_private);
void private_history_close(struct private_history *history);

#endif
