/* state_damage_test.c - a state that is gone, and a log that cannot make it anew, because an entry
 * of a sealed file is damaged: whoever meets it, apply or state thread, ends, and the next start
 * goes without a state, as after a cut. It keeps log and vote. */
#include "tests/kit/threads_kit.h"
#include "storage/state/state_damage.h"
#include "tests/kit/journal_kit.h"

#include "common/service.h"

enum { ENTRIES = 500, PARTS = 4, DAMAGED = 700 };

static struct log_kit records;
static char state_path[200];

/* An entry in the second of three sealed files. */
static void damage(const struct kit_threads *threads)
{
    SCOPED(segment) segment = {0};
    char words[160];
    snprintf(words, sizeof words, "UPDATE log SET record = zeroblob(200) WHERE idx = %d", DAMAGED);
    CHECK(segment_open(&segment, threads->paths[1]) == ERR_NONE);
    CHECK(segment.first < DAMAGED && DAMAGED < segment.last);
    CHECK(store_run(&segment.store, words) == ERR_NONE);
    CHECK(segment_seal(&segment) == ERR_NONE);
}

/* Up again without its state, which it begins to make. */
static struct kit_threads *damaged_threads(void)
{
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    char index[200];
    records = (struct log_kit){.term = 3, .ts = 1000};
    kit_threads_open(threads);
    kit_start(threads);
    kit_store(threads, kit_bootstrap(&records));
    for (uint32_t part = 0; part < PARTS; part++) {
        if (part > 0)
            kit_roll(threads);
        kit_fill(threads, &records, ENTRIES);
        kit_commit(threads, records.last, records.term);
        KIT_WAIT(threads, threads->applied == records.last);
    }
    snprintf(index, sizeof index, "%s.index", threads->paths[PARTS - 2]);
    KIT_WAIT(threads, access(index, F_OK) == 0);
    kit_stop(threads);
    damage(threads);
    kit_shell("rm %s/state.db%s", threads->directory, "*");
    snprintf(state_path, sizeof state_path, "%s/state.db", threads->directory);
    kit_start(threads);
    return threads;
}

static void drop(struct kit_threads *threads)
{
    kit_shut(threads);
    kit_threads_close(threads);
    kit_close(&records);
    bytes_free(threads);
}

TEST(view_says_that_the_log_cannot_make_its_state)
{
    struct kit_threads *threads = damaged_threads();
    kit_commit(threads, records.last, records.term);
    KIT_WAIT(threads, state_damage_is_lost(state_path));
    CHECK(worker_join(&threads->apply_thread) == EXIT_STORAGE);
    CHECK(kit_end(&threads->queues.state, &threads->state_thread) == EXIT_DONE);
    drop(threads);
}

TEST(the_state_thread_reports_it_to_consensus_that_loads)
{
    struct kit_threads *threads = damaged_threads();
    struct message fetch = {.type = MESSAGE_FETCH};
    fetch.fetch = (struct message_fetch){.from = DAMAGED, .to = DAMAGED, .bytes = MiB(1)};
    CHECK(link_send(&threads->to_state, 0, &fetch) == ERR_NONE);
    KIT_WAIT(threads, threads->fetches == 1);
    CHECK(worker_join(&threads->state_thread) == EXIT_STORAGE);
    CHECK(state_damage_is_lost(state_path));
    CHECK(kit_end(&threads->queues.apply, &threads->apply_thread) == EXIT_DONE);
    drop(threads);
}

/* Nobody has to read it: what is sealed counts as committed. */
TEST(the_next_start_goes_without_and_keeps_its_vote)
{
    struct bench *bench = bench_make();
    struct bytes bootstrap = {0};
    kit_add(&bench->kit, ENTRY_BOOTSTRAP, 1, 30, &bootstrap);
    CHECK(write_all(&bench->journal, bytes_span(&bootstrap)) == ERR_NONE);
    append(bench, BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    uint64_t joint = bench->journal.writers[0]->last;
    struct segment sealed = {0};
    char path[512];
    snprintf(path, sizeof path, "%s", bench->journal.writers[0]->store.path);
    bench_shut(bench);
    CHECK(segment_open(&sealed, path) == ERR_NONE);
    CHECK(segment_seal(&sealed) == ERR_NONE);
    CHECK(state_damage_mark_lost(kit_path(&bench->kit, "state.db"), 7) == ERR_NONE);
    bench_open(bench);
    CHECK(bench->recovery.found.may_vote);
    CHECK(bench->recovery.found.state_lost);
    CHECK(bench->recovery.found.first_index == 1);
    CHECK(bench->recovery.found.applied_index == joint - 1); /* or the snapshot were none */
    CHECK(bench->journal.last_index == BIGS_A_FILE + 3);
    bytes_close(&bootstrap);
    bench_drop(bench);
}

TEST_MAIN()
