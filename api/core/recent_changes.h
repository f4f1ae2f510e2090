/* recent_changes.h - the newest changes, kept in the api while there are watches.
 *
 * When many watches follow one prefix, each asks for the same few changes. They are answered from
 * here, without a query to storage. Pure. */
#ifndef API_CORE_RECENT_CHANGES_H
#define API_CORE_RECENT_CHANGES_H

#include "protocol/log/effect.h"
#include "protocol/log/key_filter.h"

enum {
    RECENT_CHANGES_MAX = 2048,
    RECENT_CHANGES_BYTES_MAX = 2 << 20,
    RECENT_CHANGES_DATA_MAX = 16 << 10, /* a larger value is left to storage */
};

struct recent_change {
    size_t at;                   /* of its key in `texts`; its row follows */
    uint32_t key_size, row_size; /* the row is empty if the value is too large */
    uint8_t previous_hash[HASH_SIZE];
};

/* Zeroed is empty. */
struct recent_changes {
    struct recent_change changes[RECENT_CHANGES_MAX]; /* with consecutive ids */
    uint64_t first_id;
    uint32_t count;
    struct bytes texts;
};

void recent_changes_close(struct recent_changes *recent);

/* Adds the changes of an effect; `hash` is that of the change before them. If they are missing or
 * do not follow, it starts over. */
void recent_changes_add(struct recent_changes *recent, const struct effect *effect,
                        const uint8_t hash[HASH_SIZE]);

struct recent_query {
    uint64_t since, last_id;   /* the range, which is not empty */
    const uint8_t *since_hash; /* may be NULL */
    struct key_filter key;
    uint64_t limit, bytes;
};

/* Appends the rows of all matches. Returns false if the range is not here, the hash differs, or
 * they do not fit; then `rows` is undefined. */
bool recent_changes_read(const struct recent_changes *recent, const struct recent_query *query,
                         struct bytes *rows, uint64_t *count);

/* Returns the id before the first match, or `since` if that is not known. */
uint64_t recent_changes_skip(const struct recent_changes *recent, const struct recent_query *query);

#endif
