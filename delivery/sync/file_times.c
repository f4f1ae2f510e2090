#include "delivery/sync/file_times.h"

#include "client/program/print_text.h"
#include "delivery/sync/sorted_walk.h"
#include "delivery/sync/tree_walk.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { SECOND_NS = 1000000000, FILE_PATH_MAX = 2 * PATH_MAX, LEAD_MAX_S = 86400 };

struct pass {
    const char *next, *live;
    struct timespec time; /* the time to give to changed entries */
    bool has_links;
    int error; /* errno of the most recent failure, or 0 */
};

/* ---- the last time --------------------------------------------------------------------------- */

static const char *last_path(const struct state_dir *state, char path[PATH_MAX])
{
    return path_join(path, PATH_MAX, state->path, "times");
}

static time_t read_last(const struct state_dir *state)
{
    char path[PATH_MAX];
    struct stat info;
    time_t latest = (time_t)(clock_wall_ns(NULL) / SECOND_NS) + LEAD_MAX_S;
    return lstat(last_path(state, path), &info) == 0 && info.st_mtime <= latest ? info.st_mtime : 0;
}

static struct timespec later_than(struct timespec time, time_t second)
{
    return time.tv_sec > second ? time : (struct timespec){.tv_sec = second + 1};
}

static void set_time(struct pass *pass, const char *path, struct timespec time)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, time};
    if (utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW) != 0)
        pass->error = errno;
}

/* Stores the new time as the modification time of the file `times` in the state directory. On a
 * journaling file system, syncing that file also makes the times that were set earlier durable. */
static void write_last(struct pass *pass, const struct state_dir *state)
{
    char path[PATH_MAX];
    (void)mknod(last_path(state, path), S_IFREG | 0600, 0);
    set_time(pass, path, pass->time);
    (void)file_sync(path);
}

/* ---- the entries ----------------------------------------------------------------------------- */

/* The two entries that have the same name in the next version and in the live version. `live_info`
 * is zeroed if the live version has no entry with that name. */
struct pair {
    char next[FILE_PATH_MAX], live[FILE_PATH_MAX];
    struct stat next_info, live_info;
};

static bool read_pair(const struct pass *pass, const char *name, int flags, struct pair *pair)
{
    path_join(pair->next, sizeof pair->next, pass->next, name);
    path_join(pair->live, sizeof pair->live, pass->live, name);
    if (pass->live[0] == '\0' || fstatat(AT_FDCWD, pair->live, &pair->live_info, flags) != 0)
        pair->live_info = (struct stat){0};
    return fstatat(AT_FDCWD, pair->next, &pair->next_info, flags) == 0;
}

static bool is_shared(const struct pair *pair)
{
    return pair->next_info.st_ino == pair->live_info.st_ino &&
           pair->next_info.st_dev == pair->live_info.st_dev;
}

static bool is_equal_file(const struct pair *pair)
{
    const struct stat *next = &pair->next_info, *live = &pair->live_info;
    return S_ISREG(next->st_mode) && next->st_mode == live->st_mode &&
           next->st_size == live->st_size && tree_walk_equal_files(pair->next, pair->live);
}

/* Sets the modification time of one entry of the next version, unless the entry is a hard link to
 * the live file. If an older version shares the file through a hard link, the time also changes in
 * that version, but the content is unaffected. */
static void visit_name(struct pass *pass, const char *name)
{
    struct pair pair;
    if (!read_pair(pass, name, AT_SYMLINK_NOFOLLOW, &pair) || is_shared(&pair))
        return;
    struct timespec seen = pair.live_info.st_mtim, own = pair.next_info.st_mtim;
    bool is_seen = own.tv_sec == seen.tv_sec && own.tv_nsec == seen.tv_nsec;
    if (!is_equal_file(&pair))
        set_time(pass, pair.next,
                 S_ISDIR(pair.next_info.st_mode) ? pass->time
                                                 : later_than(pass->time, seen.tv_sec));
    else if (!is_seen)
        set_time(pass, pair.next, seen);
}

static void visit_entry(struct pass *pass, const struct sorted_walk *walk)
{
    pass->has_links |= S_ISLNK(walk->info.st_mode);
    visit_name(pass, walk->name);
}

/* Handles a symbolic link that the render command created. If the link leads to different content
 * than in the live version, makes sure that its new target is newer than its old target. Readers
 * see the target's time, and the new target may be an unchanged file that has kept an old time. */
static void visit_link(struct pass *pass, const struct sorted_walk *walk)
{
    struct pair pair;
    char target[PATH_MAX];
    if (S_ISLNK(walk->info.st_mode) && read_pair(pass, walk->name, 0, &pair) &&
        S_ISREG(pair.next_info.st_mode) && pair.next_info.st_mtime <= pair.live_info.st_mtime &&
        realpath(pair.next, target) != NULL && string_starts_with(target, pass->next) &&
        !is_equal_file(&pair))
        set_time(pass, target, later_than(pass->time, pair.live_info.st_mtime));
}

static void visit_all(struct pass *pass, void (*visit)(struct pass *, const struct sorted_walk *))
{
    SCOPED(sorted_walk) walk = {0};
    if (sorted_walk_open(&walk, pass->next))
        while (sorted_walk_next(&walk))
            visit(pass, &walk);
}

static void visit_names(struct pass *pass, const struct string_table *names)
{
    char name[PATH_MAX];
    for (uint32_t i = 0; i < names->count; i++) {
        span_to_string(name, sizeof name, string_table_text(names, i));
        visit_name(pass, name);
    }
}

/* ---- the public functions -------------------------------------------------------------------- */

void file_times_set(const struct state_dir *state, const char *next, const char *live,
                    const struct touched_names *touched)
{
    uint64_t now_ns = clock_wall_ns(NULL);
    const struct timespec now = {(time_t)(now_ns / SECOND_NS), (long)(now_ns % SECOND_NS)};
    struct pass pass = {.next = next, .live = live, .time = later_than(now, read_last(state))};
    if (touched_names_cover(touched, live))
        visit_names(&pass, &touched->names);
    else
        visit_all(&pass, visit_entry);
    if (pass.has_links)
        visit_all(&pass, visit_link);
    write_last(&pass, state);
    if (pass.error != 0)
        print_stderr("sync: warning: a service may not notice a changed file: %s: cannot set the "
                     "times in %s",
                     strerror(pass.error), next);
}

uint64_t file_times_lead_s(const struct state_dir *state)
{
    time_t lead_s = read_last(state) - (time_t)(clock_wall_ns(NULL) / SECOND_NS);
    return lead_s > 0 ? (uint64_t)lead_s : 0;
}
