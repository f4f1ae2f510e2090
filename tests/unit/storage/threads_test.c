/* The apply and state threads on real files: applied in order, told, written, sealed, read. What is
 * cut is in threads_cut_test.c. */
#include "tests/kit/threads_kit.h"
#include "protocol/wire.h"
#include "tests/kit/state_hash_kit.h"
#include "tests/kit/test.h"

#include <stdint.h>

#include <stdatomic.h>
#include <sys/stat.h>

static atomic_uint apply_yields;

/* In place of that of libc: how often the apply thread yields. */
int sched_yield(void)
{
    char name[16] = "";
    pthread_getname_np(pthread_self(), name, sizeof name);
    if (strcmp(name, "apply") == 0)
        atomic_fetch_add(&apply_yields, 1);
    return 0;
}

TEST(what_is_committed_is_applied_told_and_read)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    struct span bootstrap = kit_bootstrap(&kit);
    kit_store(&threads, bootstrap);
    kit_fill(&threads, &kit, 99);
    kit_commit(&threads, 50, 2); /* not the term of the stored entry */
    kit_commit(&threads, 40, 1);
    KIT_WAIT(&threads, threads.fed_index == 40);
    CHECK(threads.fed_changes == 39);
    KIT_WAIT(&threads, threads.applied == 40);
    /* What was told is found by a read at once, though state.db does not have it yet. */
    const struct message_page *page =
        kit_read(&threads, (struct message_read){.limit = 1000}, NULL);
    CHECK(page->count == 39);
    CHECK(page->last_id == 39);
    kit_commit(&threads, 100, 1);
    KIT_WAIT(&threads, threads.applied == 100);
    page = kit_read(&threads, (struct message_read){.limit = 1000}, "t3");
    CHECK(page->count == 10);
    /* A new leader replaces what was never vouched for. */
    kit_fill(&threads, &kit, 10);
    struct log_kit other = {.term = 2, .ts = 5000, .last = 105};
    memcpy(other.hash, kit.hash, HASH_SIZE);
    kit_put(&other, 7777, 1, 1, "new", "x");
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_ENTRIES;
    item->first = 106;
    item->records = blob_copy(bytes_span(&other.records));
    queue_push_now(&threads.queues.apply, item, 1);
    kit_commit(&threads, 106, 2);
    KIT_WAIT(&threads, threads.fed_index == 106);
    CHECK(threads.fed.first_id == 105);
    kit_stop(&threads);
    kit_close(&kit);
    kit_close(&other);
    kit_threads_close(&threads);
}

/* The journal changes the file first, and consensus may name the new entries as committed before
 * the journal has passed them on. */
TEST(entries_that_replace_those_of_an_earlier_start_are_applied_once)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000}, other = {.term = 2, .ts = 5000, .last = 7};
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_fill(&threads, &kit, 7);
    memcpy(other.hash, kit.hash, HASH_SIZE);
    kit_fill(&threads, &kit, 3);
    kit_stop(&threads);
    kit_start(&threads);
    struct segment *segment = threads.writers[0];
    struct span record = kit_put(&other, 7777, 1, 1, "new", "x");
    threads.context.truncated_from = 8;
    CHECK(store_begin(&segment->store) == ERR_NONE && segment_truncate(segment, 8) == ERR_NONE);
    CHECK(segment_append(segment, record) == ERR_NONE && store_commit(&segment->store) == ERR_NONE);
    kit_commit(&threads, 8, 2);
    kit_commit(&threads, 9, 2); /* the file had this index at the start */
    kit_commit(&threads, 7, 1);
    KIT_WAIT(&threads, threads.fed_index >= 7);
    CHECK(threads.fed_index == 7);
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    *item = (struct work_item){.kind = WORK_ENTRIES, .first = 8, .records = blob_copy(record)};
    queue_push_now(&threads.queues.apply, item, 1);
    KIT_WAIT(&threads, threads.fed_index == 8);
    kit_stop(&threads);
    kit_close(&kit);
    kit_close(&other);
    kit_threads_close(&threads);
}

TEST(segments_are_sealed_and_restarts_lose_nothing)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    for (uint32_t part = 0; part < 4; part++) {
        if (part > 0)
            kit_roll(&threads);
        for (int batch = 0; batch < 10; batch++)
            kit_fill(&threads, &kit, 300);
        kit_commit(&threads, kit.last, 1);
    }
    KIT_WAIT(&threads, threads.applied == 12000);
    char index[160];
    snprintf(index, sizeof index, "%s.index", threads.paths[2]);
    KIT_WAIT(&threads, access(index, F_OK) == 0);
    KIT_WAIT(&threads, threads.durable >= 9000);
    for (int round = 0; round < 2; round++) {
        const struct message_page *page =
            kit_read(&threads, (struct message_read){.limit = 10000, .bytes = MiB(4)}, "t3");
        CHECK(page->error.size == 0);
        CHECK(page->count == 1200);
        CHECK(page->at_end);
        page = kit_read(&threads, (struct message_read){.since = 5999, .exact = true}, NULL);
        CHECK(page->count == 1);
        page = kit_read(&threads, (struct message_read){.before = 3, .limit = 10}, NULL);
        CHECK(page->count == 2);
        struct message fetch = {.type = MESSAGE_FETCH};
        fetch.fetch = (struct message_fetch){.from = 5000, .to = 5009, .bytes = MiB(1)};
        uint64_t before = threads.fetches;
        CHECK(link_send(&threads.to_state, 0, &fetch) == ERR_NONE);
        KIT_WAIT(&threads, threads.fetches > before);
        uint32_t count;
        CHECK(entry_count(bytes_span(&threads.fetched), &count) == ERR_NONE);
        CHECK(count == 10);
        kit_stop(&threads);
        if (round == 1)
            break;
        kit_start(&threads);
        CHECK(threads.fed_index == 12000); /* all of it was in state.db */
    }
    kit_close(&kit);
    kit_threads_close(&threads);
}

TEST(without_state_db_the_log_makes_it_anew)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    char path[128];
    uint8_t before[HASH_SIZE], after[HASH_SIZE];
    kit_threads_open(&threads);
    snprintf(path, sizeof path, "%s/state.db", threads.directory);
    kit_start(&threads);
    kit_store(&threads, kit_bootstrap(&kit));
    for (uint32_t part = 0; part < 3; part++) {
        if (part > 0)
            kit_roll(&threads);
        kit_fill(&threads, &kit, 1500);
    }
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.applied == kit.last);
    kit_stop(&threads);
    struct state reader = {0};
    CHECK(state_open(&reader, path) == ERR_NONE);
    CHECK(state_hash_of(&reader, before) == ERR_NONE);
    state_close(&reader);
    CHECK(state_remove(path) == ERR_NONE);
    kit_start(&threads);
    CHECK(threads.fed_index == 0); /* nothing is applied that nobody vouched for */
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.applied == kit.last);
    KIT_WAIT(&threads, threads.fed_index == kit.last);
    CHECK(threads.fed_changes == 4500);
    kit_stop(&threads);
    CHECK(state_open(&reader, path) == ERR_NONE);
    CHECK(state_hash_of(&reader, after) == ERR_NONE);
    state_close(&reader);
    CHECK(memcmp(before, after, HASH_SIZE) == 0);
    kit_close(&kit);
    kit_threads_close(&threads);
}

static void attend(struct kit_threads *threads, uint64_t level)
{
    struct message message = {.type = MESSAGE_ATTEND};
    message.attend.level = level;
    CHECK(link_send(&threads->to_apply, 0, &message) == ERR_NONE);
}

/* At the lowest level outcomes are gathered, at the next they come at once, at the highest with
 * their changes; at none is one left out. */
TEST(the_feed_has_no_hole_at_any_level)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_store(&threads, kit_bootstrap(&kit));
    kit_fill(&threads, &kit, 299);
    for (uint64_t index = 1; index <= 100; index++)
        kit_commit(&threads, index, 1);
    KIT_WAIT(&threads, threads.fed_index == 100);
    CHECK(threads.feeds < 50);
    CHECK(threads.fed_changes == 99);
    attend(&threads, 1);
    kit_commit(&threads, 200, 1);
    KIT_WAIT(&threads, threads.fed_index == 200);
    CHECK(threads.fed_changes == 199);
    CHECK(threads.fed_bodies == 0);
    CHECK(!threads.fed_whole);
    attend(&threads, 2);
    KIT_WAIT(&threads, threads.fed_whole); /* said before the first change that is told whole */
    CHECK(threads.fed_changes == 199);
    kit_commit(&threads, 300, 1);
    KIT_WAIT(&threads, threads.fed_index == 300);
    CHECK(threads.fed_changes == 299);
    CHECK(threads.fed_bodies == 100);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

/* Applies up to this index; how often the apply thread yielded meanwhile. */
static uint32_t yields_until(struct kit_threads *threads, uint64_t index)
{
    uint32_t before = atomic_load(&apply_yields);
    kit_commit(threads, index, 1);
    KIT_WAIT(threads, threads->fed_index == index);
    return atomic_load(&apply_yields) - before;
}

/* Where somebody waits for it, it is quick; and who is behind must not fall back for ever. */
TEST(view_gives_way_where_nobody_waits_for_it_and_it_is_near)
{
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_store(&threads, kit_bootstrap(&kit));
    kit_fill(&threads, &kit, 799);
    uint32_t yields = yields_until(&threads, 400);
    CHECK(yields >= 400 / 32 && yields <= 400 / 8);
    attend(&threads, 1);
    CHECK(yields_until(&threads, 800) == 0);
    attend(&threads, 0);
    kit_fill(&threads, &kit, 5000);
    CHECK(yields_until(&threads, 5800) >= 1 && yields_until(&threads, 5800) <= 256);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

/* On a busy machine, a yield for every few keys would delay this put by seconds. */
TEST(apply_does_not_yield_between_the_keys_of_a_put_that_a_client_waits_for)
{
    enum { KEYS = 750 };
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    SCOPED(bytes) keys = {0};
    char key[16];
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_store(&threads, kit_bootstrap(&kit));
    kit_fill(&threads, &kit, 1);
    (void)yields_until(&threads, 1);
    for (uint32_t i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%u", i);
        wire_pack_text(&keys, SPAN_TEXT(key));
    }
    uint32_t before = atomic_load(&apply_yields);
    struct message lookup = {.type = MESSAGE_KEY_TAGS, .key_tags.keys = bytes_span(&keys)};
    CHECK(link_send(&threads.to_apply, 0, &lookup) == ERR_NONE);
    (void)yields_until(&threads, 2); /* this commit comes after the lookup */
    CHECK(atomic_load(&apply_yields) == before);
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

static uint64_t size_of(const char *path, const char *behind)
{
    char name[160];
    struct stat about;
    snprintf(name, sizeof name, "%s%s", path, behind);
    return stat(name, &about) == 0 ? (uint64_t)about.st_size : 0;
}

/* R121: it has got one page and does not ask for the next. Whatever it would still hold, the WAL
 * could not be used anew, and would be as long as all that is written meanwhile. */
TEST(a_reader_that_stops_in_the_middle_lets_no_wal_grow)
{
    static char data[100001];
    struct kit_threads threads;
    struct log_kit kit = {.term = 1, .ts = 1000};
    memset(data, 'x', sizeof data - 1);
    kit_threads_open(&threads);
    kit_start(&threads);
    kit_fill(&threads, &kit, 1000);
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.fed_index == kit.last);
    const struct message_page *page = kit_read(&threads, (struct message_read){.limit = 10}, NULL);
    CHECK(page->count == 10 && !page->at_end);
    for (int batch = 0; batch < 30; batch++) {
        size_t from = kit.records.size;
        for (int i = 0; i < 10; i++)
            kit_put(&kit, kit.last + 1, 1, 1, "large", data);
        kit_store(&threads, SPAN(kit.records.data + from, kit.records.size - from));
        kit_turn(&threads);
    }
    kit_commit(&threads, kit.last, 1);
    KIT_WAIT(&threads, threads.fed_index == kit.last);
    CHECK(size_of(threads.paths[0], "-wal") >= 1 &&
          size_of(threads.paths[0], "-wal") <= 16 * MiB(1));
    CHECK(size_of(threads.paths[0], "") > 25 * MiB(1));
    kit_stop(&threads);
    kit_close(&kit);
    kit_threads_close(&threads);
}

TEST_MAIN()
