#include "delivery/sync/version_manifest.h"

#include "client/program/print_text.h"
#include "delivery/source/path_pattern.h"
#include "delivery/sync/sorted_walk.h"
#include "common/hash.h"
#include "common/text.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { LOGGED_MAX = 1000 };

static const char was_added[] = "was added";

struct comparison {
    struct manifest_reader *reader;
    struct sorted_walk *walk;
    const struct source_list *ignored;
    struct edits *edits;
    bool logs;
    uint64_t linked_ns;
};

/* ---- records --------------------------------------------------------------------------------- */

static const char *shown_name(const char *name)
{
    return name[1] == '/' ? name + 2 : name;
}

static uint64_t to_ns(struct timespec time)
{
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

static void note_read(struct manifest_record *record, const struct stat *info)
{
    record->inode = info->st_ino;
    record->modified_ns = to_ns(info->st_mtim);
    record->changed_ns = to_ns(info->st_ctim);
}

/* Returns the mtime of versions/, the directory that contains all versions. A newer ctime on a file
 * normally suggests an edit. But versions share files through hard links, so `sync` itself changes
 * ctimes whenever it builds or removes a version. Both operations finish by modifying versions/. A
 * file's ctime therefore suggests an edit only if it is later than the returned time. */
static uint64_t last_linked_ns(const struct sorted_walk *walk)
{
    struct stat info;
    return fstatat(walk->root_fd, "..", &info, 0) == 0 ? to_ns(info.st_mtim) : 0;
}

static bool is_untouched(const struct manifest_record *record, const struct stat *info,
                         uint64_t linked_ns)
{
    uint64_t changed_ns = to_ns(info->st_ctim);
    return record->inode == info->st_ino && record->modified_ns == to_ns(info->st_mtim) &&
           (changed_ns == record->changed_ns || changed_ns <= linked_ns);
}

/* Hashes the content of the current entry. For a symbolic link, the target path is hashed. */
static void hash_content(const struct sorted_walk *walk, uint8_t hash[HASH_SIZE])
{
    char buffer[KiB(64)];
    struct hash_state state;
    ssize_t size = 0;
    hash_begin(&state);
    if (S_ISLNK(walk->info.st_mode))
        size = readlinkat(walk->root_fd, walk->name, buffer, sizeof buffer);
    hash_add(&state, SPAN(buffer, size > 0 ? (size_t)size : 0));
    int fd = S_ISREG(walk->info.st_mode)
                 ? openat(walk->root_fd, walk->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
                 : -1;
    while (fd >= 0 && (size = read(fd, buffer, sizeof buffer)) > 0)
        hash_add(&state, SPAN(buffer, (size_t)size));
    if (fd >= 0)
        close(fd);
    hash_end(&state, hash);
}

/* ---- writing --------------------------------------------------------------------------------- */

static struct manifest_record make_record(const struct sorted_walk *walk,
                                          const struct manifest_reader *earlier)
{
    const struct manifest_record *known = &earlier->record;
    struct manifest_record record = {.format = MANIFEST_FORMAT,
                                     .name_size = (uint32_t)strlen(walk->name),
                                     .mode = walk->info.st_mode,
                                     .size = (uint64_t)walk->info.st_size};
    note_read(&record, &walk->info);
    if (earlier->has_record && known->size == record.size && !known->is_edited &&
        is_untouched(known, &walk->info, UINT64_MAX))
        memcpy(record.hash, known->hash, sizeof record.hash);
    else
        hash_content(walk, record.hash);
    return record;
}

/* Writes the record of the current entry. If the file was hard-linked from the earlier version
 * without being compared, its record is copied from the earlier manifest. An edit made since the
 * last comparison is then still detected. */
static void write_record(FILE *file, struct sorted_walk *walk, struct manifest_reader *earlier,
                         const struct touched_names *touched)
{
    while (earlier->has_record && sorted_walk_compare(earlier->name, walk->name) < 0)
        manifest_reader_next(earlier);
    bool is_kept = touched != NULL && strcmp(earlier->name, walk->name) == 0 &&
                   !touched_names_has(touched, shown_name(walk->name));
    if (!is_kept && !sorted_walk_stat(walk))
        return;
    const struct manifest_record record = is_kept ? earlier->record : make_record(walk, earlier);
    (void)fwrite(&record, sizeof record, 1, file);
    (void)fputs(walk->name, file);
}

/* Creates the manifest file. Only the owner may read it, because it has the hashes of private
 * files. */
static FILE *create_file(const char *path)
{
    (void)unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (fd >= 0 && file == NULL)
        close(fd);
    return file;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static bool is_ignored(const struct comparison *comparison, const char *name)
{
    return name[1] == '/' && path_pattern_any_matches(comparison->ignored, shown_name(name));
}

/* Counts an edit. For `edits->first`, a changed or deleted file takes precedence over an added
 * file, which may be just the swap file of an editor. */
static void note_edit(const struct comparison *comparison, const char *name, const char *what)
{
    struct edits *edits = comparison->edits;
    char shown[PATH_MAX];
    span_to_string(shown, sizeof shown, SPAN_TEXT(shown_name(name)));
    print_text_clean(shown);
    bool is_own = what != was_added;
    if (edits->count++ == 0 || (is_own && !edits->has_own)) {
        edits->has_own = is_own;
        span_to_string(edits->first, sizeof edits->first, SPAN_TEXT(shown));
        print_text_clean(edits->first); /* truncation may have split the last character */
    }
    if (comparison->logs && edits->count <= LOGGED_MAX)
        print_stderr("sync: discarding an edit: %s %s", shown, what);
}

/* Returns true if the file has the content recorded in the manifest. The result is stored in the
 * manifest with the times of the file, so that the file is read only once per edit. */
static bool has_recorded_content(const struct comparison *comparison)
{
    const struct sorted_walk *walk = comparison->walk;
    struct manifest_reader *reader = comparison->reader;
    struct manifest_record *record = &reader->record;
    uint8_t hash[HASH_SIZE];
    if (record->size != (uint64_t)walk->info.st_size)
        return false;
    if (is_untouched(record, &walk->info, comparison->linked_ns))
        return !record->is_edited;
    hash_content(walk, hash);
    record->is_edited = memcmp(hash, record->hash, sizeof hash) != 0;
    note_read(record, &walk->info);
    (void)!pwrite(fileno(reader->file), record, sizeof *record, (off_t)reader->offset);
    return !record->is_edited;
}

static void compare_entry(const struct comparison *comparison)
{
    const struct sorted_walk *walk = comparison->walk;
    mode_t mode = walk->info.st_mode, recorded = (mode_t)comparison->reader->record.mode;
    if (is_ignored(comparison, walk->name))
        return;
    if ((mode & S_IFMT) != (recorded & S_IFMT) ||
        (!S_ISDIR(mode) && !has_recorded_content(comparison))) {
        note_edit(comparison, walk->name, "was changed");
    } else if (mode != recorded) {
        note_edit(comparison, walk->name, "has another mode");
    }
}

/* Compares the tree with the manifest. For an added or deleted directory, only its files count as
 * edits. */
static void compare_all(const struct comparison *comparison)
{
    struct manifest_reader *reader = comparison->reader;
    struct sorted_walk *walk = comparison->walk;
    bool has_entry = sorted_walk_next(walk);
    while (reader->has_record || (has_entry && reader->is_complete)) {
        int order = !has_entry            ? -1
                    : !reader->has_record ? 1
                                          : sorted_walk_compare(reader->name, walk->name);
        if (order == 0)
            compare_entry(comparison);
        else if (order < 0 && !S_ISDIR(reader->record.mode) &&
                 !is_ignored(comparison, reader->name))
            note_edit(comparison, reader->name, "was deleted");
        else if (order > 0 && is_ignored(comparison, walk->name))
            walk->enters = false;
        else if (order > 0 && !walk->enters)
            note_edit(comparison, walk->name, was_added);
        if (order <= 0)
            manifest_reader_next(reader);
        if (order >= 0)
            has_entry = sorted_walk_next(walk);
    }
}

/* Returns true if the current entry matches its record. The manifest does not store owners, so the
 * entry's owner is compared with the owner of the same file in the tree `version`. The owner check
 * is skipped if the file in `version` was edited. */
static bool is_recorded(const struct manifest_reader *reader, const struct sorted_walk *walk,
                        const char *version)
{
    const struct manifest_record *record = &reader->record;
    char path[2 * PATH_MAX];
    uint8_t hash[HASH_SIZE];
    struct stat own;
    if (strcmp(reader->name, walk->name) != 0 || record->mode != walk->info.st_mode)
        return false;
    hash_content(walk, hash);
    bool has_owner = lstat(path_join(path, sizeof path, version, walk->name), &own) == 0 &&
                     !record->is_edited && record->size == (uint64_t)own.st_size;
    return memcmp(hash, record->hash, sizeof hash) == 0 &&
           (!has_owner || (own.st_uid == walk->info.st_uid && own.st_gid == walk->info.st_gid));
}

/* ---- the public functions -------------------------------------------------------------------- */

bool version_manifest_write(const char *version, const char *earlier,
                            const struct touched_names *touched)
{
    SCOPED(manifest_reader) reader = {0};
    SCOPED(sorted_walk) walk = {0};
    char path[MANIFEST_PATH_MAX];
    manifest_reader_open(&reader, earlier);
    FILE *file =
        sorted_walk_open(&walk, version) ? create_file(manifest_path(version, path)) : NULL;
    if (file == NULL)
        return false;
    bool is_covered = touched_names_cover(touched, earlier);
    while (sorted_walk_next_name(&walk))
        write_record(file, &walk, &reader, is_covered ? touched : NULL);
    if (ferror(file) == 0)
        (void)fwrite(&(struct manifest_record){.format = MANIFEST_FORMAT},
                     sizeof(struct manifest_record), 1, file);
    bool has_failed = ferror(file) != 0;
    return fclose(file) == 0 && !has_failed;
}

bool version_manifest_compare(const char *version, const struct source_list *ignored, bool logs,
                              struct edits *edits)
{
    SCOPED(manifest_reader) reader = {0};
    SCOPED(sorted_walk) walk = {0};
    *edits = (struct edits){0};
    manifest_reader_open(&reader, version);
    if (!sorted_walk_open(&walk, version))
        return false;
    compare_all(&(struct comparison){&reader, &walk, ignored, edits, logs, last_linked_ns(&walk)});
    if (logs && edits->count > LOGGED_MAX)
        print_stderr("sync: discarding %" PRIu64 " more edits", edits->count - LOGGED_MAX);
    if (!reader.is_complete)
        *edits = (struct edits){0};
    return reader.is_complete;
}

bool version_manifest_describes(const char *version, const char *tree)
{
    SCOPED(manifest_reader) reader = {0};
    SCOPED(sorted_walk) walk = {0};
    manifest_reader_open(&reader, version);
    if (!sorted_walk_open(&walk, tree))
        return false;
    for (; sorted_walk_next(&walk); manifest_reader_next(&reader))
        if (!reader.has_record || !is_recorded(&reader, &walk, version))
            return false;
    return reader.is_complete;
}
