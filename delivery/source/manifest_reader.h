/* manifest_reader.h - reads a manifest, in which `sync` lists the files of one version of its
 * directory.
 *
 * The manifest is written by delivery/sync/version_manifest.h. `publish` reads it too: if a
 * directory that `sync` has written is published again, its private files must stay private. */
#ifndef DELIVERY_SOURCE_MANIFEST_READER_H
#define DELIVERY_SOURCE_MANIFEST_READER_H

#include "common/hash.h"
#include "common/string_table.h"

#include <limits.h>
#include <stdio.h>

#define MANIFEST_SUFFIX ".files"

enum { MANIFEST_FORMAT = 0x32666d63, MANIFEST_PATH_MAX = PATH_MAX + 8 };

/* A record is stored in native byte order, followed by the file name. The last record has no
 * name. */
struct manifest_record {
    uint32_t format, name_size;
    uint64_t mode, size;
    /* The file's inode and times when it was last read, and whether its content then differed from
     * `hash`. */
    uint64_t inode, modified_ns, changed_ns, is_edited;
    uint8_t hash[HASH_SIZE];
};

/* A zeroed reader is closed. */
struct manifest_reader {
    FILE *file;
    struct manifest_record record;
    char name[PATH_MAX];
    uint64_t offset, next_offset;
    bool has_record, is_complete;
};

const char *manifest_path(const char *version, char path[MANIFEST_PATH_MAX]);

/* Opens the manifest and reads its first record. A missing manifest has no records. */
void manifest_reader_open(struct manifest_reader *reader, const char *version);
void manifest_reader_next(struct manifest_reader *reader);
void manifest_reader_close(struct manifest_reader *reader);

/* If the real path `directory` is a version directory of `sync` or lies inside one, adds the paths
 * of that version's private files. A file is private if it is unreadable for some users who may
 * read the version's other files. */
void manifest_reader_list_private(const char *directory, struct string_table *paths);

#endif
