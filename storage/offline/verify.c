#include "storage/offline/verify.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/service.h"
#include "protocol/log/cursor.h"
#include "storage/file/generation.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static void verify_close(struct verify *verify)
{
    apply_close(&verify->apply);
    pending_outcomes_close(&verify->pending);
    bytes_close(&verify->effects);
    state_close(&verify->state);
    segment_dir_close(&verify->dir);
    ballot_close(&verify->ballot);
    bytes_free(verify->home);
    *verify = (struct verify){0};
}

static void join_path(char path[4096], const char *directory, const char *name)
{
    snprintf(path, 4096, "%s/%s", directory, name);
}

/* ---- ballot and identity --------------------------------------------------------------------- */

static void open_ballot(struct verify *verify)
{
    char path[4096];
    join_path(path, verify->data, "ballot.db");
    verify_wal(verify, path);
    enum err err =
        access(path, F_OK) == 0 ? ballot_open_reader(&verify->ballot, path) : ERR_NOT_FOUND;
    verify->has_ballot = err == ERR_NONE;
    if (err != ERR_NONE)
        verify_report_damage(verify, path, err, "it cannot be read: %s", err_name(err));
    else if (!ballot_may_vote(&verify->ballot))
        verify_report_damage(verify, path, ERR_CORRUPT, "the node no longer votes: %s",
                             verify->ballot.damage);
    else
        printf("ok   %s: term %" PRIu64 ", newest segment %s\n", path, verify->ballot.term,
               verify->ballot.newest);
}

/* A missing or damaged mark is no fault: the node writes it again. */
static void read_high_water(struct verify *verify)
{
    if (high_water_read(verify->data, &verify->high) != ERR_NONE)
        verify->high = (struct high_water){0};
}

static void check_high_water(struct verify *verify)
{
    if (verify->high.index > verify->last_index)
        verify_report_damage(verify, "identity/high-water", ERR_CORRUPT,
                             "log entry %" PRIu64 " was durable, the log ends at %" PRIu64,
                             verify->high.index, verify->last_index);
}

static void check_ballot(struct verify *verify)
{
    uint64_t copy;
    if (!verify->has_ballot)
        return;
    if (verify->ballot.term < verify->last_term)
        verify_report_damage(verify, "ballot.db", ERR_CORRUPT,
                             "its term %" PRIu64 " is below that of the log, %" PRIu64,
                             verify->ballot.term, verify->last_term);
    if (incarnation_read(verify->data, &copy) == ERR_NONE && copy != verify->ballot.incarnation)
        verify_report_damage(verify, "identity/incarnation", ERR_CORRUPT,
                             "the directory was copied or restored");
}

/* ---- the whole directory --------------------------------------------------------------------- */

static int print_result(const struct verify *verify)
{
    char hash[2 * HASH_SIZE + 1];
    if (verify->faults > 0) {
        printf("damaged: %" PRIu64 " faults; the first: %s\n", verify->faults, verify->first);
        return verify->io_errors > 0 ? EXIT_STORAGE : EXIT_CORRUPTION;
    }
    printf("sound: log entries %" PRIu64 " to %" PRIu64, verify->first_index, verify->last_index);
    if (verify->exact) {
        cursor_hex(verify->apply.at.hash, HASH_SIZE, hash);
        printf(", change %" PRIu64 ", hash %s", verify->apply.at.last_id, hash);
    }
    printf("\n");
    return EXIT_DONE;
}

static int run(struct verify *verify)
{
    uint8_t key[HASH_KEY_SIZE];
    save_u64(key, random_u64());
    save_u64(key + 8, random_u64());
    apply_open(&verify->apply, key);
    open_ballot(verify);
    verify->home =
        generation_home(verify->data, verify->has_ballot ? verify->ballot.generation
                                                         : generation_highest(verify->data));
    verify_open_state(verify);
    read_high_water(verify);
    enum err err = segment_dir_open(&verify->dir, verify->home);
    if (err != ERR_NONE) {
        verify_report_damage(verify, verify->home, err, "its log cannot be listed");
        return print_result(verify);
    }
    verify_log(verify);
    verify_state(verify);
    check_ballot(verify);
    check_high_water(verify);
    progress_wipe(&verify->progress);
    return print_result(verify);
}

int verify_main(int argc, char **argv)
{
    char identity[4096];
    int lock_fd = -1;
    if (argc != 3 || argv[2][0] == '-') {
        fprintf(stderr, "usage: changeagent verify DIR\n");
        return EXIT_CONFIG;
    }
    join_path(identity, argv[2], "identity");
    if (access(identity, F_OK) != 0) {
        fprintf(stderr, "changeagent: verify: %s is not the data directory of a node\n", argv[2]);
        return EXIT_CONFIG;
    }
    log_open("verify", LOG_ERROR);
    enum err err = generation_lock(argv[2], &lock_fd);
    if (err != ERR_NONE) {
        fprintf(stderr, "changeagent: verify: a node runs on %s; stop it first\n", argv[2]);
        return EXIT_RETRY;
    }
    SCOPED(verify) verify = {.data = argv[2]};
    int code = run(&verify);
    close(lock_fd);
    return fflush(stdout) == 0 ? code : EXIT_STORAGE;
}
