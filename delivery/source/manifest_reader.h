/* manifest_reader.h - reads the file in which `sync` has recorded the files of a version.
 *
 * It is written by delivery/sync/version_manifest.h. `publish` needs it too, because a directory of
 * `sync` is a copy of another prefix, whose private marks must not get lost. */
#ifndef DELIVERY_SOURCE_MANIFEST_READER_H
#define DELIVERY_SOURCE_MANIFEST_READER_H

#include "common/hash.h"
#include "common/string_table.h"

#include <limits.h>
#include <stdio.h>

#define MANIFEST_SUFFIX ".files"

enum { MANIFEST_FORMAT = 0x32666d63, MANIFEST_PATH_MAX = PATH_MAX + 8 };

/* In the byte order of this machine, and followed by the name. The last record has no name. */
struct manifest_record {
    uint32_t format, name_size;
    uint64_t mode, size;
    /* Of the file as it was last read, and whether it had another hash then. */
    uint64_t inode, modified_ns, changed_ns, is_edited;
    uint8_t hash[HASH_SIZE];
};

/* Zeroed is closed. */
struct manifest_reader {
    FILE *file;
    struct manifest_record record;
    char name[PATH_MAX];
    uint64_t offset, next_offset;
    bool has_record, is_complete;
};

const char *manifest_path(const char *version, char path[MANIFEST_PATH_MAX]);

/* Also reads the first record. A manifest that is missing has none. */
void manifest_reader_open(struct manifest_reader *reader, const char *version);
void manifest_reader_next(struct manifest_reader *reader);
void manifest_reader_close(struct manifest_reader *reader);

/* If the real path `directory` is a version or lies in one, adds the paths of the files that the
 * version has withheld from users who may read its other files. */
void manifest_reader_list_private(const char *directory, struct string_table *paths);

#endif
