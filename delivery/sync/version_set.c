#include "delivery/sync/version_set.h"

#include "client/program/print_text.h"
#include "client/program/stop_signal.h"
#include "delivery/sync/file_times.h"
#include "delivery/sync/version_manifest.h"
#include "delivery/sync/tree_walk.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SOURCE_SUFFIX ".source"

enum {
    /* Added to the time for which replaced versions are kept. A version's age is measured from its
     * modification time, which is set shortly before the version is actually replaced. */
    KEEP_EXTRA_MS = 1000,
    PRUNE_MIN_MS = 1000,
    RECORD_PATH_MAX = PATH_MAX + 8,
};

static const char placeholder_name[] = "versions/0-0-0000000000000000";

static const char *record_path(const char *version, const char *suffix, char path[RECORD_PATH_MAX])
{
    snprintf(path, RECORD_PATH_MAX, "%s%s", version, suffix);
    return path;
}

static const char *marker_path(const char *version, char path[RECORD_PATH_MAX])
{
    return record_path(version, ".reload", path);
}

static bool parse_name(const char *name, struct version *version)
{
    const char *first = strchr(name, '-'), *last = strrchr(name, '-');
    uint8_t unique[8];
    return first != last && parse_u64(SPAN(name, (size_t)(first - name)), &version->id) &&
           parse_u64(SPAN(first + 1, (size_t)(last - first - 1)), &version->files) &&
           hex_decode(SPAN_TEXT(last + 1), unique, sizeof unique);
}

/* Reads which version the symbolic link `link` points to. On failure, returns false with errno set;
 * EINVAL means that `link` is not a link to a version. */
static bool read_link(const struct state_dir *state, const char *link, struct version *version)
{
    char text[PATH_MAX], start[PATH_MAX], versions[PATH_MAX];
    *version = (struct version){0};
    ssize_t size = readlink(link, text, sizeof text - 1);
    if (size < 0)
        return false;
    text[size] = '\0';
    path_join(start, sizeof start, state->name, "versions/");
    errno = EINVAL;
    if (!string_starts_with(text, start) || !parse_name(text + strlen(start), version))
        return false;
    path_join(versions, sizeof versions, state->path, "versions");
    path_join(version->path, sizeof version->path, versions, text + strlen(start));
    return true;
}

static bool read_own_link(const struct state_dir *state, const char *name, struct version *version)
{
    char link[PATH_MAX];
    return read_link(state, path_join(link, sizeof link, state->path, name), version);
}

/* Returns true if `path` is the version or one of its .reload, .files and .source files. */
static bool belongs_to(const char *path, const struct version *version)
{
    return version->path[0] != '\0' && string_starts_with(path, version->path);
}

static void remove_version(const char *path)
{
    char record[RECORD_PATH_MAX];
    (void)unlink(marker_path(path, record));
    (void)unlink(record_path(path, MANIFEST_SUFFIX, record));
    (void)unlink(record_path(path, SOURCE_SUFFIX, record));
    if (!tree_walk_remove(path))
        print_stderr("sync: cannot remove the old version %s: %s", path, strerror(errno));
}

/* Returns how much longer a replaced version must be kept. A version whose modification time is
 * `keep_ms` or more in the future also counts as expired. Otherwise, setting the clock back would
 * keep old versions on disk for too long. */
static uint64_t remaining_ms(const char *path, int64_t keep_ms)
{
    struct stat info;
    if (lstat(path, &info) != 0)
        return 0;
    int64_t replaced_ms = (int64_t)info.st_mtim.tv_sec * 1000 + info.st_mtim.tv_nsec / 1000000;
    int64_t age_ms = (int64_t)(clock_wall_ns(NULL) / 1000000) - replaced_ms;
    return llabs(age_ms) < keep_ms ? (uint64_t)(keep_ms - age_ms) : 0;
}

enum err version_set_read_live(const struct state_dir *state, struct version *live,
                               struct failure *failure)
{
    if (read_link(state, state->target, live) || errno == ENOENT)
        return ERR_NONE;
    if (errno != EINVAL)
        return failure_set_errno(failure, "read", state->target);
    return failure_set(failure, ERR_DENIED,
                       "%s was not created by sync; move it away, or choose another path",
                       state->target);
}

enum err version_set_begin(const struct state_dir *state, struct version *candidate,
                           struct failure *failure)
{
    char name[80], path[RECORD_PATH_MAX], text[PATH_MAX];
    /* versions/ can be world-readable, because the mode of the enclosing state directory controls
     * access to it. */
    path_join(path, sizeof path, state->path, "versions");
    if (mkdir(path, 0755) == 0 ? !file_sync(state->path) : errno != EEXIST)
        return failure_set_errno(failure, "create", path);
    snprintf(name, sizeof name, "versions/%" PRIu64 "-%" PRIu64 "-%016" PRIx64, candidate->id,
             candidate->files, random_u64());
    path_join(candidate->path, sizeof candidate->path, state->path, name);
    path_join(text, sizeof text, state->name, name);
    if (symlink(text, path_join(path, sizeof path, state->path, "next")) != 0)
        return failure_set_errno(failure, "create", path);
    candidate->needs_reload = true;
    if (mknod(marker_path(candidate->path, path), S_IFREG | 0600, 0) != 0)
        return failure_set_errno(failure, "create", path);
    return ERR_NONE;
}

enum err version_set_link_placeholder(const struct state_dir *state, struct version *placeholder,
                                      struct failure *failure)
{
    char text[PATH_MAX];
    if (symlink(path_join(text, sizeof text, state->name, placeholder_name), state->target) != 0)
        return failure_set_errno(failure, "create", state->target);
    return version_set_read_live(state, placeholder, failure);
}

enum err version_set_switch(const struct state_dir *state, const struct touched_names *touched,
                            struct failure *failure)
{
    char next[PATH_MAX];
    struct version live, candidate;
    TRY(version_set_read_live(state, &live, failure));
    if (read_own_link(state, "next", &candidate))
        file_times_set(state, candidate.path, live.path, touched);
    /* The link `next` must be on disk before it is renamed to the path of the synced directory. */
    if (!file_sync(state->path))
        return failure_set_errno(failure, "sync", state->path);
    if (live.path[0] != '\0' && utimensat(AT_FDCWD, live.path, NULL, 0) != 0 && errno != ENOENT)
        return failure_set_errno(failure, "set the time of", live.path);
    if (rename(path_join(next, sizeof next, state->path, "next"), state->target) != 0)
        return failure_set_errno(failure, "replace", state->target);
    return file_sync(state->parent) ? ERR_NONE : failure_set_errno(failure, "sync", state->parent);
}

void version_set_discard(const struct state_dir *state)
{
    char next[PATH_MAX];
    struct version candidate, live;
    struct failure unused;
    path_join(next, sizeof next, state->path, "next");
    if (read_link(state, next, &candidate) &&
        version_set_read_live(state, &live, &unused) != ERR_IO &&
        strcmp(candidate.path, live.path) != 0)
        remove_version(candidate.path);
    (void)unlink(next);
    if (read_link(state, state->target, &live) &&
        span_ends_with(SPAN_TEXT(live.path), SPAN_TEXT(placeholder_name)))
        (void)unlink(state->target);
}

enum err version_set_mark_good(const struct state_dir *state, const struct version *live,
                               struct failure *failure)
{
    char path[RECORD_PATH_MAX], text[PATH_MAX];
    if (mknod(marker_path(live->path, path), S_IFREG | 0600, 0) != 0 && errno != EEXIST)
        return failure_set_errno(failure, "create", path);
    if (!file_sync(path_join(path, sizeof path, state->path, "versions")))
        return failure_set_errno(failure, "sync", path);
    path_join(text, sizeof text, state->name, live->path + strlen(state->path) + 1);
    if (symlink(text, path_join(path, sizeof path, state->path, "good")) != 0 ||
        !file_sync(state->path))
        return failure_set_errno(failure, "create", path);
    return ERR_NONE;
}

bool version_set_has_good(const struct state_dir *state)
{
    struct version good;
    return read_own_link(state, "good", &good);
}

enum err version_set_drop_good(const struct state_dir *state, struct failure *failure)
{
    char link[PATH_MAX];
    path_join(link, sizeof link, state->path, "good");
    if (unlink(link) == 0 ? !file_sync(state->path) : errno != ENOENT)
        return failure_set_errno(failure, "remove", link);
    return ERR_NONE;
}

/* The link `good` points to the version to revert to. If that version no longer exists, this
 * function only removes the link. A program that does not know about the link may have removed the
 * version. */
enum err version_set_revert(const struct state_dir *state, struct failure *failure)
{
    char link[PATH_MAX];
    struct version good, live;
    if (!read_own_link(state, "good", &good) || (access(good.path, F_OK) != 0 && errno == ENOENT) ||
        version_set_read_live(state, &live, failure) == ERR_DENIED)
        return version_set_drop_good(state, failure);
    file_times_set(state, good.path, live.path, NULL);
    (void)utimensat(AT_FDCWD, live.path, NULL, 0);
    if (rename(path_join(link, sizeof link, state->path, "good"), state->target) != 0)
        return failure_set_errno(failure, "replace", state->target);
    if (!file_sync(state->parent) || !file_sync(state->path))
        return failure_set_errno(failure, "sync", state->parent);
    return ERR_NONE;
}

void version_set_read_records(struct version *version)
{
    char path[RECORD_PATH_MAX];
    if (version->path[0] == '\0')
        return;
    version->needs_reload = access(marker_path(version->path, path), F_OK) == 0 || errno != ENOENT;
    int fd = open(record_path(version->path, SOURCE_SUFFIX, path), O_RDONLY | O_CLOEXEC);
    version->has_source = fd >= 0 && read(fd, version->source.sum, HASH_SIZE) == HASH_SIZE;
    if (fd >= 0)
        close(fd);
}

void version_set_mark_reloaded(struct version *version)
{
    char marker[RECORD_PATH_MAX];
    (void)unlink(marker_path(version->path, marker));
    version->needs_reload = false;
}

/* The .source file is not synced to disk. Losing it is harmless, because after a restart `sync`
 * compares the keys with the live files anyway. */
void version_set_write_source(struct version *version, const struct state_digest *source)
{
    char path[RECORD_PATH_MAX];
    version->source = *source;
    version->has_source = true;
    int fd = open(record_path(version->path, SOURCE_SUFFIX, path),
                  O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return;
    (void)file_write_all(fd, SPAN(source->sum, HASH_SIZE));
    close(fd);
}

uint64_t version_set_prune(const struct state_dir *state, uint64_t keep_s)
{
    char versions[PATH_MAX], path[PATH_MAX];
    struct version live, good, candidate;
    struct failure unused;
    uint64_t keep_ms = 1000 * keep_s + KEEP_EXTRA_MS, next_ms = keep_ms;
    if (version_set_read_live(state, &live, &unused) != ERR_NONE)
        return next_ms;
    (void)read_own_link(state, "good", &good);
    (void)read_own_link(state, "next", &candidate);
    DIR *listing = opendir(path_join(versions, sizeof versions, state->path, "versions"));
    if (listing == NULL)
        return next_ms;
    for (struct dirent *entry; !stop_signal_received() && (entry = readdir(listing)) != NULL;) {
        path_join(path, sizeof path, versions, entry->d_name);
        if (entry->d_name[0] == '.' || belongs_to(path, &live) || belongs_to(path, &good) ||
            belongs_to(path, &candidate))
            continue;
        uint64_t wait_ms = remaining_ms(path, (int64_t)keep_ms);
        if (wait_ms == 0)
            remove_version(path);
        else
            next_ms = min_u64(next_ms, wait_ms);
    }
    closedir(listing);
    return max_u64(next_ms, PRUNE_MIN_MS);
}
