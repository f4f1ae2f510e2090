#include "checkpointer/file_store.h"

#include "checkpointer/local_file.h"
#include "client/c/checkpoint/checkpoint_file.h"
#include "common/clock.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNFINISHED ".unfinished-"

static bool is_directory(const struct file_store *store)
{
    return store->place[0] == '/';
}

static enum err fail(struct file_store *store, enum err err, const char *reason)
{
    snprintf(store->transfer.reason, sizeof store->transfer.reason, "%s", reason);
    return err;
}

/* ---- a directory ---------------------------------------------------------------------------- */

/* Removes the unfinished files that killed checkpointers left in `directory`. These files are not
 * recorded anywhere, so they are found by name. Recently modified files are kept, because they may
 * still be being written. */
static void remove_stale(const struct file_store *store, const char *directory)
{
    uint64_t now_s = clock_wall_ns(NULL) / 1000000000;
    DIR *open = opendir(directory);
    struct dirent *entry;
    struct stat stat;
    while (open != NULL && (entry = readdir(open)) != NULL)
        if (strncmp(entry->d_name, UNFINISHED, strlen(UNFINISHED)) == 0 &&
            fstatat(dirfd(open), entry->d_name, &stat, AT_SYMLINK_NOFOLLOW) == 0 &&
            (uint64_t)stat.st_mtime + store->stale_s < now_s)
            (void)unlinkat(dirfd(open), entry->d_name, 0);
    if (open != NULL)
        closedir(open);
}

/* Returns true if every user can enter the directory and all those above it. */
static bool is_open_to_all(const char *directory)
{
    char path[PATH_MAX];
    struct stat info;
    if (realpath(directory, path) == NULL)
        return true;
    for (char *slash = path + strlen(path); slash != NULL && slash != path;
         slash = strrchr(path, '/')) {
        *slash = '\0';
        if (stat(path, &info) == 0 && (info.st_mode & S_IXOTH) == 0)
            return false;
    }
    return true;
}

/* Returns the mode for a new file. Access for other users is removed only if the file may contain
 * private values and every user can enter the directory. If a directory already keeps other users
 * out, the file stays world-readable, because a web server may need that permission to serve the
 * file. */
static mode_t choose_mode(const char *directory, const char *from)
{
    if (!is_open_to_all(directory) || !checkpoint_file_may_be_private(from))
        return 0666;
    log_warn("checkpoint_private", kv_text("directory", directory),
             kv_text("advice", "the checkpoint has private values and every user can enter the "
                               "store, so other users cannot read the file; give the store mode "
                               "0750 and the group of its readers"));
    return 0640;
}

/* Copies a file into the store. It gets its final name only when it is complete and durable. */
static enum err put_into_directory(struct file_store *store, const char *full, const char *from)
{
    char directory[LOCAL_PATH_MAX], unfinished[LOCAL_PATH_MAX + 64];
    snprintf(directory, sizeof directory, "%.*s", (int)(strrchr(full, '/') - full), full);
    snprintf(unfinished, sizeof unfinished, "%s/" UNFINISHED "%s", directory, store->maker);
    TRY(local_file_make_parents(full));
    remove_stale(store, directory);
    (void)unlink(unfinished); /* an existing file would keep its old mode */
    enum err err = local_file_copy(from, unfinished, choose_mode(directory, from));
    if (err == ERR_NONE)
        err = local_file_sync(unfinished);
    if (err == ERR_NONE && rename(unfinished, full) != 0)
        err = local_file_failed(full);
    if (err == ERR_NONE)
        err = local_file_sync(directory);
    else
        (void)unlink(unfinished);
    return err;
}

enum err file_store_put(struct file_store *store, const char *path, const char *from)
{
    char full[LOCAL_PATH_MAX];
    path_join(full, sizeof full, store->place, path);
    if (!is_directory(store))
        return url_transfer_put(&store->transfer, full, from);
    mode_t own_umask = umask(store->umask);
    enum err err = put_into_directory(store, full, from);
    umask(own_umask);
    return err == ERR_NONE ? ERR_NONE : fail(store, err, strerror(errno));
}

enum err file_store_delete(struct file_store *store, const char *path)
{
    char full[LOCAL_PATH_MAX];
    path_join(full, sizeof full, store->place, path);
    if (!is_directory(store))
        return url_transfer_delete(&store->transfer, full);
    return local_file_remove(full) || errno == ENOENT ? ERR_NONE
                                                      : fail(store, ERR_IO, strerror(errno));
}

/* ---- reading as consumers do ---------------------------------------------------------------- */

struct comparison {
    FILE *original;
    struct bytes block;
    bool differs;
};

static bool compare(void *owner, struct span bytes)
{
    struct comparison *comparison = owner;
    bytes_clear(&comparison->block);
    uint8_t *block = bytes_reserve(&comparison->block, bytes.size);
    comparison->differs = fread(block, 1, bytes.size, comparison->original) != bytes.size ||
                          memcmp(block, bytes.data, bytes.size) != 0;
    return !comparison->differs;
}

enum err file_store_compare(struct file_store *store, const char *url, const char *original)
{
    struct comparison comparison = {.original = fopen(original, "re")};
    if (comparison.original == NULL)
        return fail(store, ERR_IO, strerror(errno));
    enum err err = url_transfer_get(&store->transfer, url, compare, &comparison);
    comparison.differs = comparison.differs || fgetc(comparison.original) != EOF;
    fclose(comparison.original);
    bytes_close(&comparison.block);
    return err == ERR_NONE && comparison.differs
               ? fail(store, ERR_CORRUPT, "the file in the store is not the one that was sent")
               : err;
}

struct download {
    struct sha256_state state;
    uint64_t bytes, bytes_max;
    FILE *to; /* output file, or NULL if only the digest is needed */
    bool refused;
};

static bool take(void *owner, struct span bytes)
{
    struct download *download = owner;
    sha256_add(&download->state, bytes);
    download->bytes += bytes.size;
    download->refused =
        download->to != NULL && fwrite(bytes.data, 1, bytes.size, download->to) != bytes.size;
    return !download->refused && download->bytes <= download->bytes_max;
}

enum err file_store_fetch(struct file_store *store, const char *url, const uint8_t sha256[32],
                          uint64_t bytes, const char *to)
{
    struct download download = {.bytes_max = bytes, .to = to != NULL ? fopen(to, "we") : NULL};
    uint8_t found[HASH_SIZE];
    if (to != NULL && download.to == NULL)
        return fail(store, ERR_IO, strerror(errno));
    sha256_begin(&download.state);
    enum err err = url_transfer_get(&store->transfer, url, take, &download);
    sha256_end(&download.state, found);
    if (download.to != NULL && fclose(download.to) != 0)
        download.refused = true;
    if (download.refused)
        return fail(store, ERR_IO, strerror(errno));
    if (err == ERR_NONE && (download.bytes != bytes || memcmp(found, sha256, sizeof found) != 0))
        return fail(store, ERR_CORRUPT, "the file in the store is not the one that was listed");
    return err;
}

bool file_store_has(struct file_store *store, const char *url, uint64_t bytes)
{
    uint64_t found;
    return url_transfer_size(&store->transfer, url, &found) == ERR_NONE && found == bytes;
}
