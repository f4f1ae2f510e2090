/* snapshot_files_test.c - the files of a snapshot are checked one by one, and are synced before an
 * installation, a restore or a new history depends on them. */
#include "common/log.h"
#include "storage/offline/new_history.h"
#include "storage/offline/restore.h"
#include "storage/offline/verify_snapshot.h"
#include "storage/snapshot/snapshot_dir.h"
#include "tests/kit/snapshot_kit.h"

#include <dirent.h>
#include <fnmatch.h>
#include <ftw.h>

/* ---- what each file and directory contained at its last sync --------------------------------- */

static struct {
    struct {
        ino_t inode;
        uint64_t sum;
    } at[256];
    uint32_t count, commits;
    const char *commit, *directory; /* see synced_begin() */
} synced;

/* Locks, SQLite's shared memory and temporary files mean nothing after a restart. */
static bool synced_is_exempt(const char *name)
{
    return name[0] == '.' || strcmp(name, "lock") == 0 || fnmatch("*-shm", name, 0) == 0 ||
           fnmatch("*.tmp", name, 0) == 0;
}

/* Returns a checksum of the bytes of a file, or of the entries of a directory; 0 if it is empty. */
static uint64_t synced_sum(const char *path)
{
    uint64_t sum = 0;
    DIR *directory = opendir(path);
    if (directory != NULL) {
        for (const struct dirent *at; (at = readdir(directory)) != NULL;)
            if (!synced_is_exempt(at->d_name))
                sum += hash_crc32c((uint32_t)at->d_ino, SPAN_TEXT(at->d_name));
        closedir(directory);
        return sum;
    }
    uint8_t block[4096];
    FILE *file = fopen(path, "rb");
    for (size_t size; (size = fread(block, 1, sizeof block, file)) > 0;)
        sum = hash_crc32c((uint32_t)sum, SPAN(block, size));
    fclose(file);
    return sum;
}

static uint64_t *synced_sum_of(ino_t inode)
{
    uint32_t slot = 0;
    while (slot < synced.count && synced.at[slot].inode != inode)
        slot++;
    CHECK(slot < COUNT_OF(synced.at));
    synced.count += slot == synced.count;
    synced.at[slot].inode = inode;
    return &synced.at[slot].sum;
}

static int synced_note(const char *path, const struct stat *info, int kind, struct FTW *at)
{
    *synced_sum_of(info->st_ino) = synced_sum(path);
    return 0;
}

static int synced_check(const char *path, const struct stat *info, int kind, struct FTW *at)
{
    if (info->st_size == 0 && fnmatch("*-wal", path, 0) == 0)
        return 0; /* it was emptied after a checkpoint, so its frames are in the database too */
    if (!synced_is_exempt(path + at->base) && *synced_sum_of(info->st_ino) != synced_sum(path))
        fail_msg("%s is not synced, after %u commits", path, synced.commits);
    return 0;
}

static void synced_on_sync(int fd)
{
    char link[32], path[512] = "";
    struct stat info;
    if (synced.commit == NULL)
        return;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    CHECK(readlink(link, path, sizeof path - 1) > 0 && fstat(fd, &info) == 0);
    synced_note(link, &info, 0, NULL);
    if (fnmatch(synced.commit, path, 0) != 0)
        return;
    CHECK(nftw(synced.directory, synced_check, 8, FTW_PHYS) == 0);
    synced.commits++;
}

int fsync(int fd)
{
    synced_on_sync(fd);
    return 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

/* Takes all that is in `directory` for synced. From then on, the rest of it must be synced whenever
 * a file that matches the pattern `commit` is. */
static void synced_begin(const char *directory, const char *commit)
{
    memset(&synced, 0, sizeof synced);
    synced.directory = directory;
    synced.commit = commit;
    CHECK(nftw(directory, synced_note, 8, FTW_PHYS) == 0);
}

/* Checks that all is synced. */
static void synced_end(void)
{
    synced.commit = NULL;
    CHECK(synced.commits > 0);
    CHECK(nftw(synced.directory, synced_check, 8, FTW_PHYS) == 0);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static struct kit_snapshot *made;
static struct kit backup;
static char backup_path[256];

static int verify_backup(const char *directory)
{
    char *argv[] = {"changeagent-storage", "snapshot", (char *)(uintptr_t)directory, NULL};
    return verify_snapshot_main(3, argv);
}

/* Byte 80 of a database is reserved and unused, so only a digest covers it. */
TEST(verify_finds_any_file_of_a_backup_that_is_missing_or_changed)
{
    static const char *const damages[] = {
        "rm", "truncate -s -1", "truncate -s +1",
        "printf Z | dd bs=1 seek=80 conv=notrunc status=none 1<>"};
    SCOPED(snapshot_dir) snapshot = {0};
    char path[512];
    CHECK(snapshot_dir_open(&snapshot, backup_path) == ERR_NONE && snapshot.manifest.count >= 4);
    for (uint32_t i = 0; i <= snapshot.manifest.count; i++) {
        snprintf(path, sizeof path, "%s/%s", backup_path,
                 i < snapshot.manifest.count ? snapshot.manifest.files[i].name : "MANIFEST");
        kit_shell("cp %s %s/intact", path, backup.dir);
        for (size_t kind = 0; kind < COUNT_OF(damages); kind++) {
            kit_shell("%s %s", damages[kind], path);
            if (verify_backup(backup_path) != 113)
                fail_msg("verify accepts the backup after: %s %s", damages[kind], path);
            kit_shell("cp %s/intact %s", backup.dir, path);
        }
    }
    CHECK(verify_backup(backup_path) == 0);
}

TEST(a_snapshot_is_synced_before_the_ballot_names_it)
{
    struct kit kit = kit_make();
    struct recovery recovery = {0};
    CHECK(recovery_run(&recovery, kit.dir) == ERR_NONE);
    recovery_close(&recovery);
    synced_begin(kit.dir, "*/ballot.db-wal");
    CHECK(kit_receive_and_install(kit.dir, made) == ERR_NONE);
    synced_end();
    kit_drop(&kit);
}

TEST(each_stage_of_a_restore_and_a_forced_history_are_synced_before_they_are_recorded)
{
    struct kit kit = kit_make();
    SCOPED(keys) keys = {0};
    struct new_history new_history = {0};
    uint64_t history;
    char *argv[] = {"changeagent-storage", "restore", kit.dir, backup_path, NULL};
    CHECK(keys_open(&keys, kit.dir) == ERR_NONE);
    synced_begin(kit.dir, "*/identity/restored*");
    CHECK(restore_main(4, argv) == 0);
    synced_end();

    synced_begin(kit.dir, "*/identity/high-water*");
    CHECK(new_history_open(&new_history, kit.dir) == ERR_NONE);
    CHECK(new_history_write(&new_history, &history) == ERR_NONE);
    synced_end();
    new_history_close(&new_history);
    kit_drop(&kit);
}

static int setup(void **state)
{
    SCOPED(snapshot_receive) incoming = {0};
    log_open("snapshot_files_test", LOG_ERROR);
    made = kit_snapshot_make(1, 300);
    backup = kit_make();
    snprintf(backup_path, sizeof backup_path, "%s/incoming", backup.dir);
    CHECK(snapshot_receive_open(&incoming, backup.dir, 0) == ERR_NONE);
    CHECK(kit_receive(&incoming, made) == ERR_NONE);
    return 0;
}

static int teardown(void **state)
{
    kit_drop(&backup);
    kit_snapshot_drop(made);
    return 0;
}

int main(void)
{
    return tests_run(setup, teardown);
}
