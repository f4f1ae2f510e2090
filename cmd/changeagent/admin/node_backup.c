/* node_backup.c - the verb node backup.
 *
 * The node sends one stream: the manifest, then the files that it lists. Hashes protect each slice
 * of the stream, each file, and the manifest, whose hash is the id of the snapshot. MANIFEST is
 * written last, so a directory without it is an incomplete backup. */
#include "cmd/changeagent/admin/node_backup.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "common/bytes.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/file.h"
#include "common/progress.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_MAX_BYTES = 96, PATH_BYTES = 4096, LINE_BYTES = 256 };
enum { FIRST_SLICE_CALLS = 120 }; /* of 30 s each */

/* A node keeps its snapshot for a reader only while that keeps asking, and a lost connection costs
 * a whole slice. So slices are sized to take a few seconds. */
enum { SLICE_BYTES_MIN = 32 << 10, SLICE_BYTES_FIRST = 128 << 10, SLICE_BYTES_MAX = 1 << 20 };
enum { SLICE_QUICK_MS = 5000, SLICE_SLOW_MS = 12000 };

struct backup {
    const char *directory;
    struct ca_slice first; /* identifies the snapshot; its data is freed */
    struct bytes manifest;
    struct span lines; /* of the manifest, for files that are not received yet */
    int fd;            /* of the file being received; 0: none */
    char name[NAME_MAX_BYTES];
    uint64_t left;                        /* bytes of that file still to be received */
    char digest[2 * DIGEST_SIZE_MAX + 1]; /* of that file, according to the manifest */
    struct digest_state state;
    uint64_t done;        /* bytes of the stream received */
    uint32_t slice_bytes; /* to ask for next */
    bool has_node_failed; /* another node may succeed */
};

static bool failed(const char *what, const char *about)
{
    print_stderr("backup: %s: %s", about, what);
    return false;
}

static const char *path_of(const struct backup *backup, const char *name, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%s", backup->directory, name);
    return path;
}

/* ---- the files ------------------------------------------------------------------------------- */

/* A server must not be able to write outside of the directory. */
static bool is_safe_name(const char *name)
{
    return name[0] != '/' && strstr(name, "..") == NULL &&
           strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-./") == strlen(name);
}

/* The length of the digest in the manifest determines its kind. */
static bool begin_digest(struct backup *backup)
{
    size_t size = strlen(backup->digest) / 2;
    if (size != DIGEST_SIZE && size != HASH_SIZE)
        return false;
    digest_begin(&backup->state, size);
    return true;
}

/* Opens the file of the next line of the manifest: "DIGEST SIZE NAME". */
static bool begin_file(struct backup *backup)
{
    char line[LINE_BYTES], path[PATH_BYTES];
    const uint8_t *end = memchr(backup->lines.data, '\n', backup->lines.size);
    if (end == NULL || !span_to_string(line, sizeof line, span_take_line(&backup->lines)))
        return failed("the manifest cannot be read", backup->directory);
    if (sscanf(line, "%64s %" SCNu64 " %95s", backup->digest, &backup->left, backup->name) != 3 ||
        !is_safe_name(backup->name) || backup->left == 0 || !begin_digest(backup))
        return failed("the manifest lists a file that no snapshot contains", backup->directory);
    backup->fd =
        open(path_of(backup, backup->name, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return backup->fd > 0 ? true : failed(strerror(errno), path);
}

static bool end_file(struct backup *backup)
{
    struct digest digest;
    char text[2 * DIGEST_SIZE_MAX + 1];
    digest_end(&backup->state, &digest);
    hex_encode(digest.bytes, digest.size, text);
    backup->has_node_failed = strcmp(text, backup->digest) != 0;
    if (backup->has_node_failed)
        return failed("its checksum does not match the manifest; try another node", backup->name);
    bool fine = fsync(backup->fd) == 0 || failed(strerror(errno), backup->name);
    close(backup->fd);
    backup->fd = 0;
    return fine;
}

/* Unwritten pages would push those of a node on this machine out of the cache, and its reads would
 * then wait while they are written. An error counts, because Linux reports it only once. */
static bool write_through(int fd, struct span data)
{
    enum { FLAGS = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE };
    if (!file_write_all(fd, data) || (sync_file_range(fd, 0, 0, FLAGS) != 0 && errno != ENOSYS))
        return false;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return true;
}

static bool take_bytes(struct backup *backup, struct span *rest)
{
    size_t size = rest->size < backup->left ? rest->size : (size_t)backup->left;
    if (!write_through(backup->fd, SPAN(rest->data, size)))
        return failed(strerror(errno), backup->name);
    digest_add(&backup->state, SPAN(rest->data, size));
    backup->left -= size;
    *rest = SPAN(rest->data + size, rest->size - size);
    return backup->left > 0 || end_file(backup);
}

/* ---- the manifest ---------------------------------------------------------------------------- */

/* Checks the complete manifest and finds its list of files. */
static bool end_manifest(struct backup *backup)
{
    static const char mark[] = "\nfiles ";
    struct digest id = {.size = HASH_SIZE};
    memcpy(id.bytes, backup->first.id, HASH_SIZE);
    if (!digest_matches(digest_span(&id), bytes_span(&backup->manifest)))
        return failed("the hash of the manifest does not match the id of the snapshot",
                      backup->directory);
    const uint8_t *at = memmem(backup->manifest.data, backup->manifest.size, mark, strlen(mark));
    size_t left = at != NULL ? backup->manifest.size - (size_t)(at + 1 - backup->manifest.data) : 0;
    const uint8_t *end = left > 0 ? memchr(at + 1, '\n', left) : NULL;
    if (end == NULL)
        return failed("the manifest cannot be read", backup->directory);
    size_t before = (size_t)(end + 1 - backup->manifest.data);
    backup->lines = SPAN(end + 1, backup->manifest.size - before);
    return true;
}

static bool take_head(struct backup *backup, struct span *rest)
{
    size_t wanted = (size_t)backup->first.head - backup->manifest.size;
    size_t size = rest->size < wanted ? rest->size : wanted;
    bytes_append(&backup->manifest, rest->data, size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return size < wanted || end_manifest(backup);
}

static bool write_manifest(struct backup *backup)
{
    char path[PATH_BYTES];
    if (!file_sync(path_of(backup, "log", path)))
        return failed(strerror(errno), path);
    if (!file_sync(path_of(backup, "..", path)) && errno != EACCES)
        return failed(strerror(errno), path);
    path_of(backup, "MANIFEST", path);
    return file_replace(path, bytes_span(&backup->manifest), 0666, 0) == ERR_NONE ||
           failed(strerror(errno), path);
}

/* ---- the stream ------------------------------------------------------------------------------ */

static bool take_slice(struct backup *backup, const struct ca_slice *slice)
{
    struct span rest = SPAN(slice->data, slice->data_size);
    if (!digest_matches(SPAN(slice->hash, slice->hash_size), rest) || rest.size == 0)
        return failed("a part of the snapshot was corrupt on arrival; run the command again",
                      backup->directory);
    backup->done += rest.size;
    while (rest.size > 0) {
        if (backup->manifest.size < backup->first.head) {
            if (!take_head(backup, &rest))
                return false;
        } else if ((backup->left == 0 && !begin_file(backup)) || !take_bytes(backup, &rest)) {
            return false;
        }
    }
    return true;
}

bool node_backup_mkdir_failed(const char *directory)
{
    char copy[PATH_BYTES];
    if (errno != ENOENT)
        return failed(errno == EEXIST ? "it already exists; choose a new directory"
                                      : strerror(errno),
                      directory);
    snprintf(copy, sizeof copy, "%s", directory);
    print_stderr("backup: %s: the parent directory %s does not exist; create it first", directory,
                 dirname(copy));
    return false;
}

static bool make_directories(struct backup *backup)
{
    char path[PATH_BYTES];
    if (mkdir(backup->directory, 0700) != 0)
        return node_backup_mkdir_failed(backup->directory);
    path_of(backup, "log", path);
    return mkdir(path, 0700) == 0 ? true : failed(strerror(errno), path);
}

/* Nothing arrived, as from a wrong endpoint: the same directory can be named again. */
static void remove_directories(const struct backup *backup)
{
    char path[PATH_BYTES];
    rmdir(path_of(backup, "log", path));
    rmdir(backup->directory);
}

/* The snapshot of a large node takes longer than the default timeout of a call. */
static enum ca_code fetch_first_slice(struct ca *ca, const struct args *args, int slot,
                                      struct ca_slice *slice)
{
    for (uint32_t calls = 1;; calls++) {
        enum ca_code code = backup_read(ca, slot, NULL, 0, SLICE_BYTES_FIRST, slice);
        const struct ca_error *error = ca_last_error(ca);
        if (code == CA_OK || strcmp(error->name, "E_NOT_READY") != 0 || args->timeout_ms > 0 ||
            calls == FIRST_SLICE_CALLS)
            return code;
        if (calls == 1)
            print_stderr("backup: waiting up to an hour for the node to create its snapshot");
    }
}

static enum ca_code fetch_next_slice(struct backup *backup, struct ca *ca, int slot,
                                     struct ca_slice *slice)
{
    uint64_t began_ms = clock_now_ms();
    enum ca_code code =
        backup_read(ca, slot, backup->first.id, backup->done, backup->slice_bytes, slice);
    uint64_t took_ms = clock_now_ms() - began_ms;
    if (took_ms < SLICE_QUICK_MS && backup->slice_bytes < SLICE_BYTES_MAX)
        backup->slice_bytes *= 2;
    else if (took_ms > SLICE_SLOW_MS && backup->slice_bytes > SLICE_BYTES_MIN)
        backup->slice_bytes /= 2;
    return code;
}

static int receive(struct backup *backup, struct ca *ca, const struct args *args, int slot)
{
    struct progress progress = {0};
    backup->slice_bytes = SLICE_BYTES_FIRST;
    do {
        struct ca_slice slice;
        enum ca_code code = backup->done == 0 ? fetch_first_slice(ca, args, slot, &slice)
                                              : fetch_next_slice(backup, ca, slot, &slice);
        backup->has_node_failed = code != CA_OK && strcmp(ca_last_error(ca)->name, "E_DENIED") != 0;
        if (code != CA_OK)
            return args_fail(ca_last_error(ca));
        if (backup->done == 0) {
            backup->first = slice;
            backup->first.data = NULL;
        }
        bool fine = take_slice(backup, &slice);
        ca_slice_close(&slice);
        if (!fine)
            return EXIT_SYSTEM;
        progress_show(&progress, backup->done, backup->first.size, "bytes");
    } while (backup->done < backup->first.size);
    progress_wipe(&progress);
    return write_manifest(backup) ? EXIT_OK : EXIT_SYSTEM;
}

static void backup_close(struct backup *backup)
{
    if (backup->fd > 0)
        close(backup->fd);
    bytes_close(&backup->manifest);
    *backup = (struct backup){.directory = backup->directory};
}

/* Two nodes store the same data in different files, so nothing of an attempt can be kept. */
static bool start_again(struct backup *backup)
{
    backup_close(backup);
    return file_remove_tree(backup->directory) ? make_directories(backup)
                                               : failed(strerror(errno), backup->directory);
}

static int receive_from_any(struct backup *backup, struct ca *ca, const struct args *args,
                            int first)
{
    int code = receive(backup, ca, args, first);
    for (uint32_t slot = 0; backup->has_node_failed && *node_list_endpoint(ca, slot) != '\0';
         slot++) {
        if (slot == (uint32_t)first || (!args->has_srv && slot >= args->endpoints.count))
            continue;
        print_stderr("backup: starting again with %s", node_list_endpoint(ca, slot));
        code = start_again(backup) ? receive(backup, ca, args, (int)slot) : EXIT_SYSTEM;
    }
    return code;
}

int node_backup(struct ca *ca, const struct args *args, int slot, const char *directory,
                const char *draft)
{
    struct backup backup = {.directory = draft != NULL ? draft : directory};
    if (!make_directories(&backup))
        return EXIT_SYSTEM;
    int code = receive_from_any(&backup, ca, args, slot);
    if (code == EXIT_OK && draft != NULL && rename(draft, directory) != 0) {
        failed(strerror(errno), directory);
        code = EXIT_SYSTEM;
    }
    if (code == EXIT_OK)
        printf("%s: %" PRIu64 " bytes, up to log index %" PRIu64 "\n", directory, backup.done,
               backup.first.index);
    if (backup.done == 0)
        remove_directories(&backup);
    backup_close(&backup);
    return code;
}
