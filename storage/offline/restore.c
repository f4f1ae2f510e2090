#include "storage/offline/restore.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/progress.h"
#include "common/service.h"
#include "common/text.h"
#include "storage/file/file_path.h"
#include "storage/file/generation.h"
#include "storage/file/small_file.h"
#include "storage/offline/new_history.h"
#include "storage/snapshot/snapshot_dir.h"
#include "storage/snapshot/snapshot_receive.h"
#include "storage/snapshot/snapshot_stage.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

enum {
    PATH_BYTES_MAX = 4096,
    SLICE_BYTES = 1 << 20,
    GENERATION = 1,
    STAGE_FILE_SIZE = HASH_SIZE + 1
};

/* The progress, as it is stored in identity/restored. */
enum stage { STAGE_NONE, STAGE_RECEIVING, STAGE_INSTALLED, STAGE_DONE };

struct restore {
    const char *data_dir;
    struct snapshot_dir snapshot;
    struct snapshot_receive incoming;
    bool is_repeatable; /* a finished restore is not an error */
    int lock_fd;
    enum stage stage;
    uint8_t snapshot_id[HASH_SIZE]; /* that `stage` is about */
};

static void restore_close(struct restore *restore)
{
    snapshot_receive_close(&restore->incoming);
    snapshot_dir_close(&restore->snapshot);
    if (restore->lock_fd > 0)
        close(restore->lock_fd);
    *restore = (struct restore){0};
}

static enum err refuse(enum err err, const char *what, const char *path, const char *advice)
{
    log_error("restore_refused", kv_err(err), kv_text("path", path), kv_text("what", what),
              kv_text("advice", advice));
    return err;
}

/* ---- identity/restored ----------------------------------------------------------------------- */

static enum err read_stage(struct restore *restore)
{
    char path[PATH_BYTES_MAX];
    uint8_t content[SMALL_FILE_MAX];
    size_t size;
    enum err err = small_file_read(
        path_join(path, sizeof path, restore->data_dir, "identity/restored"), content, &size);
    if (err == ERR_NOT_FOUND)
        return ERR_NONE;
    TRY(err);
    if (size != STAGE_FILE_SIZE || content[HASH_SIZE] < STAGE_RECEIVING ||
        content[HASH_SIZE] > STAGE_DONE)
        return ERR_CORRUPT;
    memcpy(restore->snapshot_id, content, HASH_SIZE);
    restore->stage = (enum stage)content[HASH_SIZE];
    return ERR_NONE;
}

static enum err write_stage(struct restore *restore, enum stage stage)
{
    char path[PATH_BYTES_MAX];
    uint8_t content[STAGE_FILE_SIZE];
    memcpy(content, restore->snapshot.id, HASH_SIZE);
    content[HASH_SIZE] = (uint8_t)stage;
    TRY(small_file_write(path_join(path, sizeof path, restore->data_dir, "identity/restored"),
                         SPAN(content, sizeof content)));
    memcpy(restore->snapshot_id, restore->snapshot.id, HASH_SIZE);
    restore->stage = stage;
    return ERR_NONE;
}

/* The supervisor starts no node while DATA/restoring exists. */
static enum err set_restoring(const struct restore *restore, bool is_restoring)
{
    char path[PATH_BYTES_MAX];
    path_join(path, sizeof path, restore->data_dir, "restoring");
    if (is_restoring) {
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd < 0)
            return refuse(errno == ENOSPC ? ERR_NOSPACE : ERR_IO, strerror(errno), path,
                          "it cannot be created; check the disk");
        close(fd);
    } else {
        TRY(generation_remove(path));
    }
    return store_sync_directory(restore->data_dir);
}

/* ---- is the directory empty? ----------------------------------------------------------------- */

static const char *const ballot_files[] = {"ballot.db-wal", "ballot.db-shm", "ballot.db-journal",
                                           "ballot.db"};

static bool is_any(const char *name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

/* True: the file may be there before a restore, or an interrupted restore has left it. */
static bool is_allowed(const struct restore *restore, const char *name)
{
    static const char *const always[] = {".",        "..",         "lock",     "run",
                                         "identity", "lost+found", "restoring"};
    static const char *const unfinished[] = {"incoming", "generation-00000001"};
    return is_any(name, always, COUNT_OF(always)) ||
           (restore->stage == STAGE_RECEIVING &&
            (is_any(name, unfinished, COUNT_OF(unfinished)) ||
             is_any(name, ballot_files, COUNT_OF(ballot_files))));
}

static enum err check_empty(const struct restore *restore)
{
    enum err err = ERR_NONE;
    DIR *directory = opendir(restore->data_dir);
    if (directory == NULL)
        return refuse(ERR_IO, strerror(errno), restore->data_dir, "it cannot be listed");
    for (struct dirent *at = readdir(directory); at && err == ERR_NONE; at = readdir(directory))
        if (!is_allowed(restore, at->d_name))
            err = refuse(ERR_CONFIG, at->d_name, restore->data_dir,
                         "a backup is restored into an empty directory: name another one, or move "
                         "this one away; to start the node that is in it, use its usual command");
    closedir(directory);
    return err;
}

static bool is_same_snapshot(const struct restore *restore)
{
    return memcmp(restore->snapshot_id, restore->snapshot.id, HASH_SIZE) == 0;
}

/* ---- the backup ------------------------------------------------------------------------------ */

static enum err refuse_snapshot(const struct restore *restore, enum err err)
{
    const char *what = err == ERR_NOT_FOUND ? "there is no MANIFEST"
                       : err == ERR_CORRUPT ? "it is corrupt"
                       : err == ERR_NOSPACE ? "the disk has too little free space for it"
                                            : err_sentence(err);
    const char *advice =
        err == ERR_NOT_FOUND ? "name a directory that `changeagent node backup` "
                               "wrote; without MANIFEST it was never finished"
        : err == ERR_CORRUPT
            ? "use another backup; `changeagent verify` shows which file is corrupt"
        : err == ERR_NOSPACE ? "free some space, and run the same command again"
                             : "see the log lines above";
    return refuse(err == ERR_NOT_FOUND ? ERR_CONFIG : err, what, restore->snapshot.directory,
                  advice);
}

/* Names two mistakes that would otherwise look like an unfinished backup or a failing disk. */
static enum err check_path(const char *directory)
{
    char path[PATH_BYTES_MAX];
    glob_t found = {0};
    int fd = open(path_join(path, sizeof path, directory, "MANIFEST"), O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        close(fd);
        return ERR_NONE;
    }
    if (errno == EACCES)
        return refuse(ERR_CONFIG, "this user may not read it", directory,
                      "give the backup to the node's user with chown -R, and check the permissions "
                      "of the directories above it");
    bool has_backups =
        glob(path_join(path, sizeof path, directory, "[0-9]*Z/MANIFEST"), 0, NULL, &found) == 0;
    if (has_backups) {
        const char *newest = found.gl_pathv[found.gl_pathc - 1];
        snprintf(path, sizeof path, "name one of them; the newest is %.*s",
                 (int)(strrchr(newest, '/') - newest), newest);
    }
    globfree(&found);
    return has_backups ? refuse(ERR_CONFIG, "it is a directory of backups", directory, path)
                       : ERR_NONE;
}

static enum err receive_slice(struct restore *restore, struct bytes *data)
{
    struct snapshot_dir *snapshot = &restore->snapshot;
    bytes_clear(data);
    TRY(snapshot_dir_read(snapshot, restore->incoming.offset, SLICE_BYTES, data));
    struct digest digest = digest_of(bytes_span(data), DIGEST_SIZE);
    return snapshot_receive_write(&restore->incoming, &(struct snapshot_slice){
                                                          .id = SPAN(snapshot->id, HASH_SIZE),
                                                          .head = snapshot->manifest_text.size,
                                                          .size = snapshot->size,
                                                          .offset = restore->incoming.offset,
                                                          .data = bytes_span(data),
                                                          .digest = digest_span(&digest),
                                                      });
}

/* Continues where the last try ended. */
static enum err receive_all(struct restore *restore)
{
    SCOPED(bytes) data = {0};
    struct progress progress = {0};
    enum err err = ERR_NONE;
    TRY(snapshot_receive_open(&restore->incoming, restore->data_dir, 0));
    if (memcmp(restore->incoming.id, restore->snapshot.id, HASH_SIZE) != 0)
        TRY(snapshot_receive_drop(&restore->incoming)); /* of another backup */
    while (err == ERR_NONE && !snapshot_receive_is_complete(&restore->incoming)) {
        err = receive_slice(restore, &data);
        progress_show(&progress, restore->incoming.offset, restore->snapshot.size, "bytes");
    }
    progress_wipe(&progress);
    return err;
}

/* ---- the ballot ------------------------------------------------------------------------------ */

/* The ballot is written last: the files are no node's data before it names their generation. */
static enum err write_ballot(struct restore *restore, const char *newest)
{
    const struct high_water none = {0};
    char path[PATH_BYTES_MAX];
    uint64_t incarnation = random_u64();
    SCOPED(ballot) ballot = {0};
    TRY(location_forget(restore->data_dir));
    TRY(high_water_write(restore->data_dir, &none));
    TRY(incarnation_write(restore->data_dir, incarnation));
    TRY(ballot_open(&ballot, path_join(path, sizeof path, restore->data_dir, "ballot.db"),
                    incarnation));
    TRY(ballot_renew(&ballot, restore->snapshot.manifest.term, incarnation, GENERATION, newest));
    return store_sync_directory(restore->data_dir);
}

/* True: an earlier try wrote the ballot, and was killed before it stored STAGE_INSTALLED. */
static bool is_installed(const struct restore *restore)
{
    char path[PATH_BYTES_MAX];
    SCOPED(ballot) ballot = {0};
    path_join(path, sizeof path, restore->data_dir, "ballot.db");
    return access(path, F_OK) == 0 && ballot_open_reader(&ballot, path) == ERR_NONE &&
           ballot.generation == GENERATION && ballot.newest[0] != '\0';
}

/* Removes what an unfinished try has left. Received files stay in DATA/incoming. */
static enum err remove_files(const struct restore *restore)
{
    char path[PATH_BYTES_MAX];
    enum err err = ERR_NONE;
    for (size_t i = 0; i < COUNT_OF(ballot_files) && err == ERR_NONE; i++)
        err = generation_remove(path_join(path, sizeof path, restore->data_dir, ballot_files[i]));
    TRY(err);
    char *home = generation_home(restore->data_dir, GENERATION);
    err = generation_remove(home);
    bytes_free(home);
    return err;
}

static enum err refuse_other(const struct restore *restore)
{
    return refuse(ERR_CONFIG, "it was restored from another backup", restore->data_dir,
                  "name an empty directory; to start the node in this one, use its usual command");
}

static enum err restore_files(struct restore *restore)
{
    char newest[SEGMENT_NAME_MAX];
    const char *name;
    struct snapshot_receive *incoming = &restore->incoming;
    if (restore->stage == STAGE_RECEIVING && is_installed(restore))
        return is_same_snapshot(restore) ? write_stage(restore, STAGE_INSTALLED)
                                         : refuse_other(restore);
    TRY(check_empty(restore));
    TRY(set_restoring(restore, true));
    TRY(write_stage(restore, STAGE_RECEIVING));
    TRY(remove_files(restore));
    enum err err = receive_all(restore);
    if (err == ERR_NONE)
        err = snapshot_stage_check(incoming->directory, &incoming->manifest, &name);
    if (err == ERR_NONE)
        err = snapshot_stage_build(incoming, GENERATION, newest);
    if (err != ERR_NONE)
        return refuse_snapshot(restore, err);
    TRY(write_ballot(restore, newest));
    return write_stage(restore, STAGE_INSTALLED);
}

/* ---- the new history ------------------------------------------------------------------------- */

static enum err begin_history(struct restore *restore)
{
    SCOPED(new_history) new_history = {0};
    uint64_t history;
    close(restore->lock_fd); /* recovery locks again; the supervisor has a lock of its own */
    restore->lock_fd = 0;
    TRY(new_history_open(&new_history, restore->data_dir));
    history = new_history.members.history;
    if (!new_history.is_only_voter)
        TRY(new_history_write(&new_history, &history));
    char text[17], before[17];
    snprintf(text, sizeof text, "%016" PRIx64, history);
    snprintf(before, sizeof before, "%016" PRIx64, restore->snapshot.manifest.history);
    TRY(write_stage(restore, STAGE_DONE));
    TRY(set_restoring(restore, false));
    log_info("restored", kv_text("from", restore->snapshot.directory), kv_text("history", text),
             kv_text("history_before", before),
             kv_u64("last_id", restore->snapshot.manifest.last_id),
             kv_text("advice",
                     "this node is the only voter; let the others join it with empty directories. "
                     "Keys that were revoked after the backup are valid again: run `changeagent "
                     "authority resend DIR`"));
    return ERR_NONE;
}

/* The node does not need the backup any more, so it may be missing or unreadable. */
static enum err accept_finished(struct restore *restore, const char *directory)
{
    if (snapshot_dir_open(&restore->snapshot, directory) == ERR_NONE && !is_same_snapshot(restore))
        return refuse_other(restore);
    if (file_path_exists(restore->data_dir, "/restoring"))
        TRY(set_restoring(restore, false));
    else if (!restore->is_repeatable)
        return refuse(ERR_CONFIG, "it has already been restored", restore->data_dir,
                      "start the node with its usual command; to restore again, first move its "
                      "data aside");
    log_info("restored_before", kv_text("from", directory),
             kv_text("advice", "the node keeps its own data; remove the restore from its command"));
    return ERR_NONE;
}

/* Only identity/ is left of an earlier restore. A command that runs at every start must not
 * silently go back to the same backup. */
static enum err forget_finished(struct restore *restore)
{
    if (restore->is_repeatable && restore->stage == STAGE_DONE && is_same_snapshot(restore))
        return refuse(ERR_CONFIG, "it was restored from this backup, and has since lost its data",
                      restore->data_dir,
                      "to join the other servers, start it without --restore; to go back to the "
                      "backup, stop all servers and use --restore-only");
    restore->stage = STAGE_NONE;
    return ERR_NONE;
}

static enum err run(struct restore *restore, const char *directory)
{
    TRY(generation_lock(restore->data_dir, &restore->lock_fd));
    enum err err = read_stage(restore);
    if (err != ERR_NONE)
        return refuse(err, "identity/restored cannot be read", restore->data_dir,
                      "an earlier restore left it; clear the directory");
    bool has_data = file_path_exists(restore->data_dir, "/ballot.db");
    if (restore->stage == STAGE_DONE && has_data)
        return accept_finished(restore, directory);
    TRY(check_path(directory));
    err = snapshot_dir_open(&restore->snapshot, directory);
    if (err != ERR_NONE)
        return refuse_snapshot(restore, err);
    if (restore->stage >= STAGE_INSTALLED && !has_data)
        TRY(forget_finished(restore));
    if (restore->stage == STAGE_INSTALLED && !is_same_snapshot(restore))
        return refuse_other(restore);
    if (restore->stage < STAGE_INSTALLED)
        TRY(restore_files(restore));
    return begin_history(restore);
}

int restore_main(int argc, char **argv)
{
    bool is_once = argc == 5 && strcmp(argv[4], "--once") == 0;
    if (argc != 4 && !is_once) {
        fprintf(stderr, "usage: changeagentd --data DIR --restore-only BACKUP\n");
        return EXIT_CONFIG;
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* the next start continues where this one ended */
    log_open("storage", LOG_INFO);
    SCOPED(restore) restore = {.data_dir = argv[2], .is_repeatable = !is_once};
    enum err err = run(&restore, argv[3]);
    return service_exit_code(err);
}
