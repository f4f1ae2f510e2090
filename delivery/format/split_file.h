/* split_file.h - PURE: how a file that is too large for one key is stored in several keys.
 *
 * The file NAME has no key of its own. NAME//index holds {"size":…,"sha256":"…","parts":[0,7,2]},
 * and carries the headers that the file's own key would have. The file consists of the values of
 * NAME//0, NAME//7 and NAME//2, in this order. A part number may occur more than once in
 * `parts`. */
#ifndef DELIVERY_FORMAT_SPLIT_FILE_H
#define DELIVERY_FORMAT_SPLIT_FILE_H

#include "common/hash.h"

enum {
    SPLIT_FILE_BYTES_MAX = 256 << 20,
    SPLIT_PART_BYTES_MIN = 64 << 10, /* except for the last part */
    SPLIT_PART_BYTES_MAX = 512 << 10,
};

enum split_key { SPLIT_KEY_NONE, SPLIT_KEY_INDEX, SPLIT_KEY_PART };

struct split_index {
    uint64_t size;
    uint8_t sha256[HASH_SIZE];
    uint32_t *parts;
    uint32_t part_count;
};

/* Returns whether `key` is the index of a split file, a part, or neither. For an index or a part,
 * sets `*name` to the file's name, borrowed from `key`. For a part, also sets `*number`, unless
 * `number` is NULL. */
enum split_key split_file_parse_key(struct span key, struct span *name, uint32_t *number);

/* If `key` is the index or a part of a split file, returns the file's name, provided that the name
 * has at least `prefix_size` bytes. Otherwise returns `key`. */
struct span split_file_name(struct span key, size_t prefix_size);

/* These functions build the key of the index or of a part in `key`, replacing its content, and
 * return it as a string. The NUL is not counted in `key->size`. */
const char *split_file_index_key(struct span name, struct bytes *key);
const char *split_file_part_key(struct span name, uint32_t number, struct bytes *key);

/* Returns the size of the next part, which starts at `data`. `data` must have at least `size_max`
 * bytes unless it reaches the end of the file. A part boundary depends only on the 64 bytes before
 * it, so an insertion changes few parts. */
size_t split_file_cut(struct span data, size_t size_max);

void split_index_encode(const struct split_index *index, struct bytes *json);

/* Returns false if the value is not an index. Unknown members are ignored. The caller closes the
 * index in either case. */
bool split_index_decode(struct span json, struct split_index *index);
void split_index_close(struct split_index *index);

#endif
