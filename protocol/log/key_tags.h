/* key_tags.h - PURE: the tags of some keys, as a table and as a list in a message.
 *
 * A list is a series of msgpack values: a key, the array of its tags, the next key, and so on.
 * From feature level 9 on, `true` precedes a key that has the private mark. */
#ifndef PROTOCOL_LOG_KEY_TAGS_H
#define PROTOCOL_LOG_KEY_TAGS_H

#include "common/err.h"
#include "common/string_table.h"
#include "protocol/message_limits.h"

struct key_tags {
    struct string_table keys;
    struct bytes offsets; /* into `arrays`, 8 bytes for each key */
    struct bytes arrays;
    struct bytes marks; /* a byte for each key: 1 if it is private */
};

/* `hash_key` is random, as for string_table.h. */
void key_tags_open(struct key_tags *table, const uint8_t hash_key[16]);
void key_tags_close(struct key_tags *table);

/* Copies the key and its tags, which must not be borrowed from this table. */
void key_tags_set(struct key_tags *table, struct span key, const struct texts *tags);

/* Returns false if the key was not set. The tags are borrowed until the table changes. */
bool key_tags_find(const struct key_tags *table, struct span key, struct texts *tags);

/* The key must be in the table. One that is not has no mark. */
void key_tags_set_private(struct key_tags *table, struct span key, bool is_private);
bool key_tags_is_private(const struct key_tags *table, struct span key);

/* Appends a key and its tags to a list. */
void key_tags_encode(struct span key, const struct texts *tags, struct bytes *list);

/* Sets all keys of a list. Returns ERR_BAD_MESSAGE if it is not one. */
MUST_USE enum err key_tags_load(struct key_tags *table, struct span list);

#endif
