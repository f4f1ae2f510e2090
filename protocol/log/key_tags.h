/* key_tags.h - PURE: an in-memory table that maps keys to their tags, and its encoding as a list
 * for use in messages.
 *
 * A list is a series of msgpack values: a key, the array of its tags, the next key, and so on. From
 * feature level 9 on, a key whose value is private (private_mark.h) is preceded by the msgpack
 * value `true`. */
#ifndef PROTOCOL_LOG_KEY_TAGS_H
#define PROTOCOL_LOG_KEY_TAGS_H

#include "common/err.h"
#include "common/string_table.h"
#include "protocol/message_limits.h"

struct key_tags {
    struct string_table keys;
    struct bytes offsets; /* an 8-byte offset into `arrays` for each key */
    struct bytes arrays;
    struct bytes marks; /* a byte for each key: 1 if it is private */
};

/* Initializes a table. `hash_key` must be random; see string_table.h. */
void key_tags_open(struct key_tags *table, const uint8_t hash_key[16]);
void key_tags_close(struct key_tags *table);

/* Sets the tags of a key. The key and the tags are copied, and must not point into this table's own
 * memory. */
void key_tags_set(struct key_tags *table, struct span key, const struct texts *tags);

/* Returns false if the key was not set. The tags are borrowed until the table changes. */
bool key_tags_find(const struct key_tags *table, struct span key, struct texts *tags);

/* key_tags_set_private requires the key to be in the table. key_tags_is_private returns false for a
 * key that is not in the table. */
void key_tags_set_private(struct key_tags *table, struct span key, bool is_private);
bool key_tags_is_private(const struct key_tags *table, struct span key);

/* Appends a key and its tags to a list. */
void key_tags_encode(struct span key, const struct texts *tags, struct bytes *list);

/* Adds all keys of an encoded list to the table. Returns ERR_BAD_MESSAGE if the list is
 * malformed. */
MUST_USE enum err key_tags_load(struct key_tags *table, struct span list);

#endif
