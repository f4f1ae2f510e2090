/* durability_test.c - what `sync` has flushed when it makes a state visible, and when it returns.
 *
 * The test replaces the calls that flush, and assumes that a power failure loses everything else.
 * A real file system flushes more than it is asked to, and so hides a missing call. */
#include "delivery/sync/directory.h"

#include "common/hash.h"
#include "common/text.h"
#include "delivery/sync/overlay.h"
#include "tests/kit/storage_kit.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FACTS_MAX = 4096, OPEN_DIRECTORIES_MAX = 8 };

/* A flushed entry of the directory `owner`, or the flushed content of the file `owner`. */
struct fact {
    ino_t owner;
    uint64_t digest;
};

static struct {
    struct kit kit;
    struct state_dir state;
    struct keepalive keepalive;
    struct directory directory;
    struct local_copy copy;
    struct failure failure;
    char copy_path[PATH_MAX];
    uint64_t id;
    struct fact facts[FACTS_MAX];
    size_t fact_count;
    int failing_flush; /* counts down; the flush that reaches 0 fails */
    bool has_failed;
} scene;

/* ---- the disk -------------------------------------------------------------------------------- */

static struct stat info_of(const char *path)
{
    struct stat info;
    CHECK(lstat(path, &info) == 0);
    return info;
}

static struct fact entry_of(const char *path)
{
    char parent[PATH_MAX];
    const char *name = strrchr(path, '/');
    span_to_string(parent, sizeof parent, SPAN(path, (size_t)(name - path)));
    return (struct fact){info_of(parent).st_ino,
                         hash_short(SPAN_TEXT(name)) + info_of(path).st_ino};
}

/* Closing the file drops SQLite's locks, which no other process needs here. */
static struct fact content_of(const char *path)
{
    static uint8_t data[MiB(1)];
    int fd = open(path, O_RDONLY);
    ssize_t size = read(fd, data, sizeof data);
    CHECK(size >= 0 && close(fd) == 0);
    return (struct fact){info_of(path).st_ino, hash_short(SPAN(data, (size_t)size))};
}

static void add_fact(struct fact fact)
{
    CHECK(scene.fact_count < FACTS_MAX);
    scene.facts[scene.fact_count++] = fact;
}

static bool has_fact(struct fact fact)
{
    for (size_t i = 0; i < scene.fact_count; i++)
        if (scene.facts[i].owner == fact.owner && scene.facts[i].digest == fact.digest)
            return true;
    return false;
}

static int flush(const char *path, const struct stat *info, int type, struct FTW *place)
{
    char entry_path[PATH_MAX];
    size_t kept = 0;
    for (size_t i = 0; i < scene.fact_count; i++)
        if (scene.facts[i].owner != info->st_ino)
            scene.facts[kept++] = scene.facts[i];
    scene.fact_count = kept;
    if (S_ISREG(info->st_mode))
        add_fact(content_of(path));
    if (!S_ISDIR(info->st_mode))
        return 0;
    DIR *listing = opendir(path);
    for (struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            add_fact(entry_of(path_join(entry_path, sizeof entry_path, path, entry->d_name)));
    return closedir(listing);
}

static bool fails_now(void)
{
    if (scene.failing_flush == 0 || --scene.failing_flush > 0)
        return false;
    scene.has_failed = true;
    errno = EIO;
    return true;
}

/* The times of the files are not part of a state, so a failure to flush them may be ignored. */
int fsync(int fd)
{
    char link[64], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    CHECK(readlink(link, path, sizeof path - 1) > 0);
    if (!span_ends_with(SPAN_TEXT(path), SPAN_TEXT("/times")) && fails_now())
        return -1;
    const struct stat info = info_of(path);
    return flush(path, &info, 0, NULL);
}

int fdatasync(int fd)
{
    return fsync(fd);
}

int syncfs(int fd)
{
    return fails_now() ? -1 : nftw(scene.state.parent, flush, OPEN_DIRECTORIES_MAX, FTW_PHYS);
}

static int check_flushed(const char *path, const struct stat *info, int type, struct FTW *place)
{
    if (!has_fact(entry_of(path)) || (S_ISREG(info->st_mode) && !has_fact(content_of(path))))
        fail_msg("%s is not flushed", path);
    return 0;
}

static void check_tree(const char *path)
{
    CHECK(nftw(path, check_flushed, OPEN_DIRECTORIES_MAX, FTW_PHYS) == 0);
}

static const char *own_path(const char *name)
{
    static char path[PATH_MAX];
    return path_join(path, sizeof path, scene.state.path, name);
}

/* Checks the link, the way to its version, the version's files, and the reload that it is owed. */
static void check_version(const char *link)
{
    char text[PATH_MAX] = "", version[2 * PATH_MAX], marker[3 * PATH_MAX];
    check_tree(link);
    CHECK(readlink(link, text, sizeof text - 1) > 0);
    check_tree(path_join(version, sizeof version, scene.state.parent, text));
    CHECK(has_fact(entry_of(scene.state.path)) && has_fact(entry_of(own_path("versions"))));
    snprintf(marker, sizeof marker, "%s.reload", version);
    CHECK(has_fact(entry_of(marker)));
}

/* A rename may reach the disk at once. */
int rename(const char *from, const char *to)
{
    if (strcmp(to, scene.state.target) == 0 && S_ISLNK(info_of(from).st_mode))
        check_version(from);
    else if (strcmp(to, scene.state.target) == 0)
        CHECK(has_fact(content_of(from)));
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

/* ---- the scene ------------------------------------------------------------------------------- */

static void open_scene(bool is_directory)
{
    memset(&scene, 0, sizeof scene);
    scene.kit = kit_make();
    scene.state.mode = S_IRWXU;
    CHECK(state_dir_locate(&scene.state, kit_path(&scene.kit, "live"), &scene.failure) == ERR_NONE);
    CHECK(state_dir_open(&scene.state, &scene.failure) == ERR_NONE);
    scene.directory = (struct directory){
        .state = &scene.state, .modes = {0600, 0700, 0700}, .keepalive = &scene.keepalive};
    path_join(scene.copy_path, sizeof scene.copy_path, scene.state.path, "keys.db");
    const struct local_copy_options options = {.path = is_directory ? scene.copy_path
                                                                    : scene.state.target,
                                               .prefix = "",
                                               .state = &scene.state,
                                               .mode = 0600,
                                               .is_private = is_directory};
    CHECK(local_copy_open(&scene.copy, &options, &scene.failure) == ERR_NONE);
}

static void close_scene(void)
{
    scene.failing_flush = 0;
    local_copy_close(&scene.copy);
    state_dir_close(&scene.state);
    kit_drop(&scene.kit);
}

static void stage(const char *key, struct span data)
{
    const struct ca_row row = {.id = ++scene.id,
                               .has_key = true,
                               .key = {key, strlen(key)},
                               .data = {data.data, data.size}};
    const struct ca_watch_event event = {.kind = CA_WATCH_CHANGE, .row = &row};
    CHECK(local_copy_stage(&scene.copy, &event) == ERR_NONE);
}

/* Stores a new value in each of the first `count` keys, which are in one subdirectory. */
static enum err commit(int count)
{
    char key[32], data[32], cursor[CURSOR_TEXT_MAX];
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof key, "d/%d", i);
        snprintf(data, sizeof data, "%d of %d", i, count);
        stage(key, SPAN_TEXT(data));
    }
    cursor_print(&(struct cursor){.history = 1, .id = scene.id}, cursor);
    return local_copy_commit(&scene.copy, cursor);
}

static enum err update(void)
{
    TRY(directory_update(&scene.directory, &scene.copy, scene.id, &scene.failure));
    check_version(scene.state.target);
    return ERR_NONE;
}

/* The earlier version has been reloaded, so the trial must owe it another reload. */
static enum err begin_trial(void)
{
    const struct ca_row row = {.has_key = true, .key = {"new", 3}, .data = {"tried", 5}};
    version_set_mark_reloaded(&scene.directory.live);
    CHECK(overlay_add(&scene.copy, &row) == ERR_NONE);
    TRY(directory_prepare(&scene.directory, &scene.copy, scene.id + 1, &scene.failure));
    TRY(directory_try(&scene.directory, &scene.failure));
    check_version(scene.state.target);
    check_version(own_path("good"));
    return ERR_NONE;
}

static enum err end_trial(bool keeps)
{
    const struct fact good = entry_of(own_path("good"));
    TRY((keeps ? directory_keep : directory_revert)(&scene.directory, &scene.failure));
    check_version(scene.state.target);
    CHECK(!has_fact(good));
    return ERR_NONE;
}

static enum err update_and_try(bool keeps)
{
    TRY(update());
    TRY(begin_trial());
    return end_trial(keeps);
}

/* ---- the tests ------------------------------------------------------------------------------- */

/* Few files are flushed one by one, and more than about 30 together. */
TEST(a_version_is_flushed_before_it_is_live_whatever_the_number_of_new_files)
{
    open_scene(true);
    for (int count = 27; count <= 34; count++)
        CHECK(commit(count) == ERR_NONE && update() == ERR_NONE);
    CHECK(commit(1) == ERR_NONE && update() == ERR_NONE);
    close_scene();
}

/* Files are compared in blocks of 64 KiB. */
TEST(a_value_that_differs_only_at_its_end_is_written_and_flushed)
{
    static const size_t sizes[] = {KiB(130), KiB(130), KiB(128), KiB(128), KiB(128) + 1, 0, 1};
    static uint8_t data[KiB(130)];
    char path[2 * PATH_MAX];
    open_scene(true);
    path_join(path, sizeof path, scene.state.target, "file");
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        if (i > 0 && sizes[i] == sizes[i - 1])
            data[sizes[i] - 1]++;
        stage("file", SPAN(data, sizes[i]));
        CHECK(commit(0) == ERR_NONE && update() == ERR_NONE);
        CHECK(content_of(path).digest == hash_short(SPAN(data, sizes[i])));
    }
    close_scene();
}

TEST(each_step_of_a_trial_is_flushed_and_fails_if_a_flush_fails)
{
    for (int variant = 0; variant < 2; variant++) {
        enum err err = ERR_IO;
        for (int number = 1; err != ERR_NONE; number++) {
            open_scene(true);
            CHECK(commit(variant == 0 ? 1 : 33) == ERR_NONE);
            scene.failing_flush = number;
            err = update_and_try(variant == 0);
            CHECK_NUMBER(err, scene.has_failed ? ERR_IO : ERR_NONE);
            close_scene();
        }
    }
}

/* A journal that a power failure brings back would undo the commit. */
TEST(an_sqlite_file_is_flushed_whether_it_is_new_or_the_application_has_created_it)
{
    for (int exists = 0; exists < 2; exists++) {
        open_scene(false);
        CHECK(!exists || mknod(scene.state.target, S_IFREG | 0600, 0) == 0);
        for (int count = 1; count <= 2; count++) {
            size_t entries = 0;
            CHECK(commit(count) == ERR_NONE);
            check_tree(scene.state.target);
            for (size_t i = 0; i < scene.fact_count; i++)
                entries += scene.facts[i].owner == info_of(scene.state.parent).st_ino;
            CHECK_NUMBER(entries, 2); /* the file and the state directory */
        }
        close_scene();
    }
}

TEST_MAIN()
