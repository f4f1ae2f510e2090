/* snapshot_install_test.c - what a node has of a snapshot once it is installed: its vote, also
 * where it was stopped in the same moment, and a log that says what it goes on from, also where a
 * file of it rots before anything was written behind it. */
#include "tests/kit/snapshot_kit.h"
#include "tests/kit/journal_thread_kit.h"

static struct kit_snapshot *made;

/* ---- stopped in the same moment ---------------------------------------------------------------
 */

static void push(struct stage *stage, enum work_kind kind, const char *newest)
{
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = kind;
    if (kind == WORK_INSTALL) {
        item->first = 1; /* generation, index, term */
        item->index = made->index;
        item->last = made->term;
        item->path = bytes_zeroed(1, SEGMENT_NAME_MAX);
        memcpy(item->path, newest, strlen(newest));
    }
    queue_push_now(&stage->queues.journal, item, sizeof *item);
}

/* A leader that was deposed: its log goes on behind the snapshot, with what was never committed. */
static struct stage *deposed(char newest[SEGMENT_NAME_MAX])
{
    struct stage *stage = stage_make();
    struct log_kit log = {.term = KIT_TERM - 1, .ts = 1};
    SCOPED(snapshot_receive) incoming = {0};
    load(stage);
    vote(stage, 1, KIT_TERM, LIFE);
    await(stage, &stage->balloted, 1);
    kit_bootstrap(&log);
    while (log.last < made->index + 100)
        kit_put(&log, log.last + 1, 1, 1, "old", "of a leader that was not followed");
    store(stage, 2, LIFE, bytes_span(&log.records));
    await(stage, &stage->stored_ticket, 2);
    CHECK(snapshot_receive_open(&incoming, stage->kit.dir, 0) == ERR_NONE);
    CHECK(kit_receive(&incoming, made) == ERR_NONE);
    CHECK(snapshot_stage_build(&incoming, 1, newest) == ERR_NONE);
    kit_close(&log);
    return stage;
}

TEST(who_is_stopped_behind_an_installation_keeps_its_vote)
{
    char newest[SEGMENT_NAME_MAX];
    struct stage *stage = deposed(newest);
    SCOPED(recovery) recovery = {0};
    push(stage, WORK_INSTALL, newest);
    push(stage, WORK_STOP, NULL);
    end_stage(stage, JOURNAL_EXIT_INSTALLED);
    CHECK(recovery_run(&recovery, stage->kit.dir) == ERR_NONE);
    CHECK(recovery.found.generation == 1);
    CHECK(recovery.found.last_index == made->index);
    CHECK(recovery.found.may_vote);
    kit_drop(&stage->kit);
    bytes_free(stage);
}

/* ---- a snapshot that ends with a sealed file ---------------------------------------------------
 */

/* As it is made right after a file was sealed, when nothing is in the next one yet. */
static struct kit_snapshot *make_sealed(void)
{
    struct kit_snapshot *snapshot = bytes_zeroed(1, sizeof *snapshot);
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    char index[160];
    kit_snapshot_now = snapshot;
    snapshot->log = (struct log_kit){.term = KIT_TERM, .ts = 1000};
    kit_threads_open(threads);
    kit_start(threads);
    kit_store(threads, kit_bootstrap(&snapshot->log));
    kit_load(threads, &snapshot->log, 300);
    kit_roll(threads);
    snprintf(index, sizeof index, "%s.index", threads->paths[0]);
    KIT_WAIT(threads, access(index, F_OK) == 0);
    kit_fetch(threads, snapshot);
    kit_stop(threads);
    kit_threads_close(threads);
    bytes_free(threads);
    return snapshot;
}

TEST(the_empty_file_behind_a_sealed_one_says_what_it_goes_on_from)
{
    struct kit_snapshot *snapshot = make_sealed();
    struct kit kit = kit_make();
    SCOPED(recovery) recovery = {0};
    char sealed[300];
    CHECK(kit_receive_and_install(kit.dir, snapshot) == ERR_NONE);
    CHECK(recovery_run(&recovery, kit.dir) == ERR_NONE);
    CHECK(recovery.found.segment_count == 2 && recovery.found.segments[0].indexed);
    snprintf(sealed, sizeof sealed, "%s", recovery.found.segments[0].path);
    recovery_close(&recovery);
    kit_flip(sealed, 3);
    CHECK(recovery_run(&recovery, kit.dir) == ERR_NONE);
    CHECK(recovery.found.may_vote && recovery.found.segments[0].damaged);
    CHECK(recovery.found.last_index == snapshot->index && recovery.last_term == KIT_TERM);
    CHECK(memcmp(recovery.last_hash, snapshot->log.hash, HASH_SIZE) == 0);
    uint32_t config_count;
    CHECK(entry_count(bytes_span(&recovery.old_configs), &config_count) == ERR_NONE);
    CHECK(config_count == 1); /* the founding */
    kit_drop(&kit);
    kit_snapshot_drop(snapshot);
}

int main(void)
{
    log_open("install_test", LOG_ERROR);
    made = kit_snapshot_make(1, 300);
    int failed = tests_run(NULL, NULL);
    kit_snapshot_drop(made);
    return failed;
}
