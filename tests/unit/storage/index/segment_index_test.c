/* segment_index, index_file, state, query: what the state thread writes and serves, on real files.
 */
#include "tests/kit/node_kit.h"
#include "tests/kit/test.h"
#include "tests/kit/index_kit.h"

/* Every id that bears the tag, by a walk with a limit nothing exceeds. */
static uint32_t all_of(struct node *node, const char *tag, uint64_t *ids)
{
    const struct message_page *page = ask(node, (struct message_read){.limit = 10000}, tag);
    CHECK(page->error.size == 0);
    CHECK(page->at_start);
    CHECK(page->at_end);
    CHECK(page->scanned_to == node->apply.at.last_id);
    return ids_of(page, ids);
}

/* Seals an index of records with `sizes` changes in turn and `last` in the last one, and finds each
 * id in it, upwards and downwards. */
static void check_runs(const uint32_t *sizes, uint32_t size_count, uint32_t records, uint32_t last,
                       bool uneven)
{
    static const uint8_t zeros[HASH_SIZE];
    char directory[] = "/tmp/tagindex_test_XXXXXX", path[64], command[64];
    struct index_summary summary = {
        .first_index = 1, .last_index = UINT32_MAX, .file.size = DIGEST_SIZE};
    struct segment_index index = {0};
    struct index_reader read = {0};
    CHECK(mkdtemp(directory) != NULL);
    snprintf(path, sizeof path, "%s/segment", directory);
    segment_index_open(&index, 7, zeros);
    for (uint32_t record = 0; record < records; record++) {
        uint32_t size = record + 1 == records ? last : sizes[record % size_count];
        segment_index_add_run(&index, 100 + 2 * (uint64_t)record);
        for (uint32_t i = 0; i < size; i++)
            segment_index_add_change(&index, 0, zeros);
    }
    CHECK(kit_write_index(path, &index, &summary) == ERR_NONE);
    CHECK(index_reader_open(&read, path, &summary) == ERR_NONE);
    uint64_t count = index.next_id - index.first_id;
    for (uint64_t i = 0; i < 2 * count; i++) {
        uint64_t id = index.first_id + (i < count ? i : 2 * count - 1 - i), at, there;
        uint32_t ordinal, known;
        CHECK(segment_index_find(&index, id, &there, &known));
        CHECK(index_reader_find(&read, id, &at, &ordinal) == ERR_NONE);
        CHECK(at == there);
        CHECK(ordinal == known);
    }
    CHECK(read.runs_shifted == uneven);
    index_reader_close(&read);
    segment_index_close(&index);
    index_summary_close(&summary);
    snprintf(command, sizeof command, "rm -rf %s", directory);
    CHECK(system(command) == 0);
}

/* Blocks of runs begin at regular ids where each record has one change, and only there. */
TEST(runs_are_found_in_blocks_of_every_kind)
{
    static const uint32_t single[] = {1}, mixed[] = {1, 3, 1, 1, 2}, large[] = {1024}, pair[] = {2};
    check_runs(single, 1, 3 * INDEX_FILE_RUNS_BLOCK, 1, false);
    check_runs(single, 1, 3 * INDEX_FILE_RUNS_BLOCK - 5, 1, false);
    check_runs(single, 1, 3 * INDEX_FILE_RUNS_BLOCK, 3,
               true); /* no block is where its last id asks */
    check_runs(single, 1, 3 * INDEX_FILE_RUNS_BLOCK - 5, 3, true);
    check_runs(mixed, COUNT_OF(mixed), 3 * INDEX_FILE_RUNS_BLOCK, 1, true);
    check_runs(pair, 1, 3 * INDEX_FILE_RUNS_BLOCK, 2, true);
    check_runs(large, 1, 4, 7, true);
}

static void check_forwards(struct node *node, const char *tag, uint64_t limit)
{
    uint64_t all[1000], ids[1000], since = 0;
    uint32_t count = all_of(node, tag, all), seen = 0;
    uint8_t hash[HASH_SIZE] = {0};
    for (;;) {
        const struct message_page *page =
            ask(node,
                (struct message_read){
                    .since = since, .limit = limit, .since_hash = SPAN(hash, sizeof hash)},
                tag);
        CHECK(page->error.size == 0);
        CHECK(page->at_start == (seen == 0));
        uint32_t got = ids_of(page, ids);
        for (uint32_t i = 0; i < got; i++)
            CHECK(ids[i] == all[seen + i]);
        seen += got;
        CHECK(page->at_end == (seen == count));
        since = page->next_id;
        memcpy(hash, page->next_hash.data, HASH_SIZE);
        if (page->at_end)
            break;
        CHECK(got == limit);
    }
    CHECK(seen == count);
    CHECK(since == node->apply.at.last_id);
}

static void check_backwards(struct node *node, const char *tag, uint64_t limit)
{
    uint64_t all[1000], ids[1000], before;
    uint32_t left = all_of(node, tag, all);
    before = node->apply.at.last_id + 1;
    for (;;) {
        bool newest = before == node->apply.at.last_id + 1;
        const struct message_page *page =
            ask(node, (struct message_read){.before = before, .limit = limit}, tag);
        CHECK(page->error.size == 0);
        uint32_t got = ids_of(page, ids);
        CHECK(got > 0 && got <= left);
        for (uint32_t i = 0; i < got; i++)
            CHECK(ids[i] == all[left - got + i]);
        left -= got;
        CHECK(page->at_start == (left == 0));
        CHECK(page->at_end == newest);
        CHECK(page->prev_id == ids[0]);
        before = page->prev_id;
        if (page->at_start)
            break;
    }
    CHECK(left == 0);
}

static void check_all_reads(struct node *node)
{
    static const char *const tags[] = {NULL, "all", "third", "rare"};
    uint64_t ids[1000];
    CHECK(all_of(node, NULL, ids) == node->apply.at.last_id);
    CHECK(all_of(node, "all", ids) == node->apply.at.last_id);
    CHECK(all_of(node, "never used", ids) == 0);
    for (size_t i = 0; i < COUNT_OF(tags); i++) {
        for (uint64_t limit = 1; limit <= 64; limit = limit * 3 + 1) {
            check_forwards(node, tags[i], limit);
            check_backwards(node, tags[i], limit);
        }
    }
}

/* ---- tests ---------------------------------------------------------------------------------- */

TEST(an_index_finds_ids_and_tags)
{
    struct segment_index index = {0};
    uint8_t hash[HASH_SIZE] = {1};
    uint64_t log_index;
    uint32_t ordinal;
    segment_index_open(&index, 101, hash);
    CHECK(!segment_index_find(&index, 101, &log_index, &ordinal));
    for (uint64_t n = 0; n < 300; n++) { /* records of 1, 2, 3 changes */
        segment_index_add_run(&index, 1000 + n);
        for (uint64_t i = 0; i <= n % 3; i++) {
            hash[0] = (uint8_t)index.next_id;
            segment_index_add_change(&index, 5000 + index.next_id, hash);
            if ((index.next_id - 1) % 5 == 0)
                segment_index_add_tag(&index, SPAN_TEXT("five"), 95);
        }
    }
    CHECK(index.next_id == 701);
    CHECK(segment_index_find(&index, 101, &log_index, &ordinal) && log_index == 1000);
    CHECK(segment_index_find(&index, 106, &log_index, &ordinal));
    CHECK(log_index == 1002);
    CHECK(ordinal == 2);
    CHECK(segment_index_find(&index, 700, &log_index, &ordinal) && log_index == 1299);
    CHECK(!segment_index_find(&index, 100, &log_index, &ordinal));
    CHECK(!segment_index_find(&index, 701, &log_index, &ordinal));
    CHECK(segment_index_hash(&index, 100)[0] == 1);
    CHECK(segment_index_hash(&index, 700)[0] == (uint8_t)700);
    CHECK(segment_index_hash(&index, 99) == NULL);
    CHECK(segment_index_hash(&index, 701) == NULL);
    const struct segment_index_list *five =
        segment_index_list_at(&index, string_table_find(&index.tags, SPAN_TEXT("five")));
    CHECK(five->count == 120);
    for (uint32_t slot = 0; slot < five->count; slot++)
        CHECK(index.first_id + five->offsets[slot] == 105 + 5 * slot);
    CHECK(string_table_find(&index.tags, SPAN_TEXT("six")) == STRING_TABLE_NONE);
    segment_index_close(&index);
}

TEST(pages_visit_each_change_once)
{
    struct node node;
    node_open(&node, 3);
    check_all_reads(&node);
    node_close(&node);
}

TEST(sealed_parts_read_like_open_ones)
{
    struct node node;
    uint64_t rare[4];
    node_open(&node, PARTS);
    CHECK(all_of(&node, "rare", rare) == 1 + (2 * PART_ENTRIES + 3) % 3);
    seal_all(&node);
    CHECK(node.sealer.sealed == PARTS - 1);
    check_all_reads(&node);
    CHECK(restart(&node) == ERR_NONE);
    for (uint32_t part = 0; part + 1 < PARTS; part++)
        CHECK(node.segments.handles[part]->index_reader == NULL); /* read when it is wanted */
    check_all_reads(&node);
    /* A Bloom filter spares the parts that lack the tag. */
    CHECK(restart(&node) == ERR_NONE);
    const struct message_page *page =
        ask(&node, (struct message_read){.limit = 1, .since = rare[0] - 1}, "rare");
    CHECK(page->count == 1);
    CHECK(node.segments.handles[0]->index_reader == NULL);
    CHECK(node.segments.handles[1]->index_reader == NULL);
    CHECK(node.segments.handles[2]->index_reader != NULL);
    node_close(&node);
}

TEST(the_open_part_is_made_anew_at_a_restart)
{
    struct node node;
    node_open(&node, 3);
    write_state(&node);
    CHECK(restart(&node) == ERR_NONE);
    CHECK(node.segments.last_id == node.apply.at.last_id);
    check_all_reads(&node);
    node_close(&node);
}

TEST(replay_from_zero_equals_the_live_state)
{
    struct node live;
    uint8_t live_hash[HASH_SIZE], again_hash[HASH_SIZE];
    node_open(&live, PARTS);
    write_state(&live);
    CHECK(state_hash_of(&live.state, live_hash) == ERR_NONE);
    /* The same log, in flushes of other sizes, into an empty state. */
    struct node again = {.kit = {.term = 1}};
    uint8_t key[16] = {55};
    struct apply_mark mark = {0};
    struct span rest = bytes_span(&live.kit.records), record;
    snprintf(again.state_path, sizeof again.state_path, "%s/again.db", live.directory);
    CHECK(state_open(&again.state, again.state_path) == ERR_NONE);
    apply_open(&again.apply, key);
    state_buffer_open(&again.flush, key, &mark);
    const struct apply_source source = {.outcome = find_outcome, .owner = &again};
    for (uint32_t n = 1; entry_next(&rest, &record); n++) {
        struct bytes effects = {0};
        struct entry entry;
        struct effect effect;
        CHECK(entry_decode(record, &entry) == ERR_NONE);
        CHECK(apply_entry(&again.apply, &entry, &source, &effects) == ERR_NONE);
        struct span left = bytes_span(&effects);
        while (effect_next(&left, &effect))
            take_into(&again.flush, &effect);
        state_buffer_set_mark(&again.flush, &again.apply.at);
        bytes_close(&effects);
        if (n % 13 == 0)
            write_buffer(&again.flush, &again.state, 0);
    }
    write_buffer(&again.flush, &again.state, 0);
    CHECK(state_hash_of(&again.state, again_hash) == ERR_NONE);
    CHECK(memcmp(live_hash, again_hash, HASH_SIZE) == 0);
    apply_close(&again.apply);
    state_buffer_close(&again.flush);
    state_close(&again.state);
    CHECK(state_file_mark(live.state_path, &mark) == ERR_NONE);
    CHECK(mark.index == live.apply.at.index);
    CHECK(state_file_mark("/nowhere/state.db", &mark) == ERR_NOT_FOUND);
    CHECK(mark.index == 0);
    node_close(&live);
}

TEST(a_state_that_disagrees_with_the_log_is_found)
{
    struct node node;
    node_open(&node, 2);
    node.flush.at.last_id++; /* a lie in the mark */
    state_buffer_set_mark(&node.flush, &node.flush.at);
    write_state(&node);
    CHECK(restart(&node) == ERR_CORRUPT);
    node_close(&node);
}

TEST(a_flipped_bit_is_never_a_wrong_byte)
{
    struct node node;
    node_open(&node, PARTS);
    seal_all(&node);
    node_damage(node.paths[0], "data 5");
    CHECK(restart(&node) == ERR_NONE);
    const struct message_page *page = ask(&node, (struct message_read){.limit = 3}, NULL);
    CHECK(page->count == 3); /* what lies before the damage is whole */
    page = ask(&node, (struct message_read){.limit = 50}, NULL);
    CHECK(span_is(page->error, "E_CORRUPT"));
    CHECK(page->rows.size == 0);
    /* A damaged index is an error, too, while it is needed; the summary is intact here. */
    char index[160];
    snprintf(index, sizeof index, "%s.index", node.paths[1]);
    node_damage(index, "third");
    CHECK(restart(&node) == ERR_NONE);
    page = ask(&node, (struct message_read){.since = 100, .limit = 1000}, "third");
    CHECK(span_is(page->error, "E_CORRUPT"));
    node_close(&node);
}

TEST(a_missing_index_is_made_anew)
{
    struct node node;
    node_open(&node, PARTS);
    seal_all(&node);
    CHECK(index_file_remove(node.paths[2]) == ERR_NONE);
    CHECK(restart(&node) == ERR_NONE);
    CHECK(sealer_due(&node.sealer, &node.segments, node.apply.at.index, 1000));
    while (sealer_due(&node.sealer, &node.segments, node.apply.at.index, 1000))
        CHECK(sealer_step(&node.sealer, &node.segments, 1000) == ERR_NONE);
    CHECK(restart(&node) == ERR_NONE);
    CHECK(node.segments.handles[2]->indexed);
    check_all_reads(&node);
    node_close(&node);
}

TEST(positions_that_are_none_are_refused)
{
    struct node node;
    uint8_t wrong[HASH_SIZE] = {1};
    node_open(&node, 1);
    uint64_t last = node.apply.at.last_id;
    const struct message_page *page = ask(&node, (struct message_read){.since = last}, NULL);
    CHECK(page->error.size == 0);
    CHECK(page->count == 0);
    CHECK(page->at_end);
    CHECK(!page->at_start);
    CHECK(page->next_id == last);
    CHECK(page->prev_id == last + 1); /* backwards from there nothing is left out */
    page = ask(&node, (struct message_read){.since = last + 1}, NULL);
    CHECK(span_is(page->error, "E_AHEAD"));
    page = ask(&node, (struct message_read){.since = 3, .since_hash = SPAN(wrong, 32)}, NULL);
    CHECK(span_is(page->error, "E_AHEAD"));
    page = ask(&node, (struct message_read){.since = last, .exact = true}, NULL);
    CHECK(span_is(page->error, "E_NOT_FOUND"));
    page = ask(&node, (struct message_read){.since = last - 1, .exact = true}, NULL);
    CHECK(page->count == 1);
    page = ask(&node, (struct message_read){.limit = 100, .bytes = 1}, NULL);
    CHECK(page->count == 1); /* at least one */
    page = ask(&node, (struct message_read){.limit = 100, .bytes = 1, .before = last}, NULL);
    CHECK(page->count == 1);
    CHECK(page->prev_id == last - 1);
    node_close(&node);
}

TEST(any_of_several_tags_matches_once)
{
    struct node node;
    uint64_t ids[1000], third[1000];
    node_open(&node, PARTS);
    struct message_read read = {.limit = 1000};
    read.tags.at[read.tags.count++] = SPAN_TEXT("rare");
    uint32_t expected = all_of(&node, "third", third) + all_of(&node, "rare", ids);
    const struct message_page *page = ask(&node, read, "third");
    CHECK(ids_of(page, ids) == expected);
    for (uint32_t i = 1; i < expected; i++)
        CHECK(ids[i - 1] < ids[i]);
    page = ask(&node, read, "all"); /* "rare" changes bear "all", too */
    CHECK(ids_of(page, ids) == node.apply.at.last_id);
    node_close(&node);
}

/* With a known key, a client could write tags that all collide. */
TEST(each_index_hashes_tags_with_its_own_key)
{
    static const uint8_t previous_hash[HASH_SIZE];
    SCOPED(segment_index) one = {0};
    SCOPED(segment_index) other = {0};
    segment_index_open(&one, 1, previous_hash);
    segment_index_open(&other, 1, previous_hash);
    CHECK(memcmp(one.tags.key, other.tags.key, sizeof one.tags.key) != 0);
}

TEST_MAIN()
