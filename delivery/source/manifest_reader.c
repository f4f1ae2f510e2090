#include "delivery/source/manifest_reader.h"

#include "common/err.h"
#include "common/text.h"

#include <sys/stat.h>

#define VERSIONS ".sync/versions/"

const char *manifest_path(const char *version, char path[MANIFEST_PATH_MAX])
{
    snprintf(path, MANIFEST_PATH_MAX, "%s" MANIFEST_SUFFIX, version);
    return path;
}

void manifest_reader_next(struct manifest_reader *reader)
{
    struct manifest_record *record = &reader->record;
    bool is_valid = reader->file != NULL && fread(record, sizeof *record, 1, reader->file) == 1 &&
                    record->format == MANIFEST_FORMAT && record->name_size < sizeof reader->name &&
                    fread(reader->name, 1, record->name_size, reader->file) == record->name_size;
    reader->has_record = is_valid && record->name_size > 0;
    reader->is_complete = is_valid && record->name_size == 0;
    reader->name[is_valid ? record->name_size : 0] = '\0';
    reader->offset = reader->next_offset;
    reader->next_offset += sizeof *record + record->name_size;
}

void manifest_reader_open(struct manifest_reader *reader, const char *version)
{
    char path[MANIFEST_PATH_MAX];
    if (version[0] != '\0' && (reader->file = fopen(manifest_path(version, path), "r+e")) == NULL)
        reader->file = fopen(path, "re");
    manifest_reader_next(reader);
}

void manifest_reader_close(struct manifest_reader *reader)
{
    if (reader->file != NULL)
        fclose(reader->file);
}

/* Returns true if access to the file is more restricted than access to `root`, the top directory of
 * the synced files. The groups are compared as well as the modes: if --mode already excludes other
 * users, a private file written with --private-group differs from a public file only in its
 * group. */
static bool is_withheld(const char *path, uint64_t mode, const struct stat *root)
{
    struct stat info;
    if ((root->st_mode & (S_IRGRP | S_IROTH) & ~mode) != 0)
        return true;
    return (mode & S_IROTH) == 0 && lstat(path, &info) == 0 && info.st_gid != root->st_gid;
}

void manifest_reader_list_private(const char *directory, struct string_table *paths)
{
    char version[PATH_MAX], path[2 * PATH_MAX];
    SCOPED(manifest_reader) reader = {0};
    struct stat root;
    span_to_string(version, sizeof version, SPAN_TEXT(directory));
    for (char *at = version; reader.file == NULL && (at = strstr(at, VERSIONS)) != NULL;) {
        at = strchrnul(at + strlen(VERSIONS), '/');
        char end = *at;
        *at = '\0';
        manifest_reader_open(&reader, version);
        if (reader.file == NULL)
            *at = end;
    }
    if (!reader.has_record || stat(version, &root) != 0)
        return;
    for (; reader.has_record; manifest_reader_next(&reader))
        if (S_ISREG(reader.record.mode) &&
            is_withheld(path_join(path, sizeof path, version, reader.name + strlen("./")),
                        reader.record.mode, &root))
            (void)string_table_add(paths, SPAN_TEXT(path));
}
