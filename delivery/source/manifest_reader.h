/* manifest_reader.h - reads a manifest, in which `sync` lists the files of one version of its
 * directory.
 *
 * The manifest is written by delivery/sync/version_manifest.h. `publish` also reads manifests, so
 * that private files stay private when a directory written by `sync` is published again. */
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

/* A zeroed reader has no open file, and may be passed to manifest_reader_close. */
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

/* If `directory` is, or lies inside, a version that `sync` has written, adds the paths of that
 * version's private files to `paths`. `directory` must have been resolved with realpath. A file is
 * private if it is unreadable for some users who may read the version's other files. */
void manifest_reader_list_private(const char *directory, struct string_table *paths);

#endif
