#include "authority/authority_batch.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"
#include "protocol/tables/revocations.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* Batches of up to this many files use fsync on each file. Only larger batches use syncfs, because
 * syncfs also waits for the data of other programs. */
enum { SINGLE_SYNCS_MAX = 16 };

struct batch_file {
    struct bytes text;
    bool is_public;
};

struct paths {
    char file[AUTHORITY_PATH_MAX], staged[PATH_MAX], copy[PATH_MAX];
};

static struct batch_file *file_at(const struct authority_batch *batch, uint32_t number)
{
    return (struct batch_file *)(void *)batch->files.data + number;
}

static void find_paths(const struct authority_batch *batch, const struct authority *authority,
                       uint32_t number, struct paths *paths)
{
    struct span name = string_table_text(&batch->names, number);
    authority_path(authority, name, paths->file);
    snprintf(paths->staged, sizeof paths->staged, "%s.new", paths->file);
    snprintf(paths->copy, sizeof paths->copy, "%.2900s/public/%.*s.cred", authority->dir,
             (int)name.size, (const char *)name.data);
}

static bool complain(const char *path)
{
    print_stderr("%s: %s; sign the name again", path, strerror(errno));
    return false;
}

static bool syncs_each(const struct authority_batch *batch)
{
    return batch->names.count <= SINGLE_SYNCS_MAX;
}

/* Syncs the directory, or its whole file system for a large batch. EINVAL is ignored, because some
 * file systems cannot sync a directory. */
static bool sync_folder(const struct authority_batch *batch, const char *dir)
{
    int fd = open(dir, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT || complain(dir);
    bool is_done =
        (syncs_each(batch) ? fsync(fd) : syncfs(fd)) == 0 || errno == EINVAL || complain(dir);
    close(fd);
    return is_done;
}

static bool stage(const struct batch_file *file, const char *path, bool syncs)
{
    (void)unlink(path); /* a file left by a crash may have another mode */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return complain(path);
    (void)fchmod(fd, file->is_public ? 0644 : 0600);
    bool is_done = (file_write_all(fd, bytes_span(&file->text)) && (!syncs || fsync(fd) == 0)) ||
                   complain(path);
    return (close(fd) == 0 || complain(path)) && is_done;
}

/* Writes each file under a temporary name and syncs it. The old file may hold the only copy of a
 * secret key, so the new file must be on disk before it replaces the old one. */
static bool stage_all(const struct authority_batch *batch, const struct authority *authority)
{
    struct paths paths;
    for (uint32_t i = 0; i < batch->names.count; i++) {
        find_paths(batch, authority, i, &paths);
        if (!stage(file_at(batch, i), paths.staged, syncs_each(batch)))
            return false;
    }
    return syncs_each(batch) || sync_folder(batch, authority->dir);
}

static void remove_staged(const struct authority_batch *batch, const struct authority *authority)
{
    struct paths paths;
    for (uint32_t i = 0; i < batch->names.count; i++) {
        find_paths(batch, authority, i, &paths);
        (void)unlink(paths.staged);
    }
}

/* Writes the public copy of a file, or removes the copy if the file contains a secret. Unlike the
 * main files, copies are not staged as NAME.cred.new, because an interrupted command would leave
 * such files in public/, where they would get published. */
static bool update_copy(const struct batch_file *file, const char *folder, const char *path,
                        bool syncs)
{
    if (!file->is_public)
        return unlink(path) == 0 || errno == ENOENT || errno == ENOTDIR || complain(path);
    if ((mkdir(folder, 0755) != 0 && errno != EEXIST) ||
        file_replace(path, bytes_span(&file->text), 0644, syncs ? 0 : FILE_NO_SYNC) != ERR_NONE)
        return complain(path);
    (void)chmod(path, 0644); /* make the copy world-readable regardless of the umask */
    return true;
}

static bool install_all(const struct authority_batch *batch, const struct authority *authority)
{
    char folder[PATH_MAX];
    struct paths paths;
    path_join(folder, sizeof folder, authority->dir, "public");
    for (uint32_t i = 0; i < batch->names.count; i++) {
        find_paths(batch, authority, i, &paths);
        if (rename(paths.staged, paths.file) != 0)
            return complain(paths.file);
        if (!update_copy(file_at(batch, i), folder, paths.copy, syncs_each(batch)))
            return false;
        printf("%s\n", paths.file);
    }
    return sync_folder(batch, authority->dir) && sync_folder(batch, folder);
}

static void print_warnings(const struct authority_batch *batch)
{
    if (batch->moved_count > 0)
        print_stderr("note: %zu of these names had no file in the directory. They keep their keys, "
                     "so their new files have no secret key. Do not overwrite a client's old file; "
                     "pass it as --key-file. For a file with a new key, sign with --new-key",
                     batch->moved_count);
    if (batch->shortened_count > 0)
        print_stderr("warning: %zu of these certificates expire before those that they replace, "
                     "so clients will not accept them as renewals. Give a longer --for, or install "
                     "each file as KEYFILE.cred and restart its client",
                     batch->shortened_count);
    if (batch->widened_count > 0)
        print_stderr("warning: %zu of these files name another authority or cluster key, so "
                     "machines will reject them if you only publish them. Install each file on its "
                     "machine as KEYFILE.cred first",
                     batch->widened_count);
    if (batch->narrowed_count > 0)
        print_stderr("warning: %zu of these files drop an authority or a cluster key. Do not "
                     "publish them while a server still uses it, because that would leave their "
                     "machines unable to connect",
                     batch->narrowed_count);
}

void authority_batch_add(struct authority_batch *batch, const struct credentials *credentials)
{
    uint32_t name_count = batch->names.count, key_count = batch->keys.count;
    if (name_count == 0) {
        random_fill(batch->names.key, sizeof batch->names.key);
        random_fill(batch->keys.key, sizeof batch->keys.key);
    }
    uint32_t number = string_table_add(&batch->names, SPAN_TEXT(credentials->name));
    if (number == name_count)
        bytes_append(&batch->files, &(struct batch_file){0}, sizeof(struct batch_file));
    if (string_table_add(&batch->keys, SPAN(credentials->public_key, REVOCATION_WRITER_SIZE)) ==
        key_count)
        bytes_append(&batch->holders, &number, sizeof number);
    struct batch_file *file = file_at(batch, number);
    file_wipe(&file->text);
    credentials_print(credentials, &file->text);
    file->is_public = credentials_are_public(credentials);
}

void authority_batch_close(struct authority_batch *batch)
{
    for (uint32_t i = 0; i < batch->names.count; i++)
        file_wipe(&file_at(batch, i)->text);
    string_table_close(&batch->names);
    string_table_close(&batch->keys);
    bytes_close(&batch->files);
    bytes_close(&batch->holders);
}

bool authority_batch_has(const struct authority_batch *batch, struct span name)
{
    return string_table_find(&batch->names, name) != STRING_TABLE_NONE;
}

struct span authority_batch_find_key(const struct authority_batch *batch,
                                     const uint8_t key[KEY_SIZE])
{
    const uint32_t *holders = (const void *)batch->holders.data;
    uint32_t number = string_table_find(&batch->keys, SPAN(key, REVOCATION_WRITER_SIZE));
    return number != STRING_TABLE_NONE ? string_table_text(&batch->names, holders[number])
                                       : SPAN("", 0);
}

/* The list of issued certificates is saved first, so that every certificate on disk is recorded and
 * can be revoked. */
bool authority_batch_write(const struct authority_batch *batch, struct authority *authority)
{
    if (!issued_save(&authority->issued, authority->dir))
        return false;
    bool is_done = stage_all(batch, authority) && install_all(batch, authority);
    if (is_done)
        print_warnings(batch);
    else
        remove_staged(batch, authority);
    return is_done;
}
