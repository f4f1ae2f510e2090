/* query_test.c - pages by tag expressions, log time and ranges, on open and on sealed parts;
 * compared with a walk over all changes. */
#include "tests/kit/node_kit.h"
#include "tests/kit/texts_kit.h"
#include "tests/kit/test.h"

#include <time.h>

enum { IDS_MAX = 1000 };

static time_t leap_s; /* how far the clock moves each time that it is read */

int clock_gettime(clockid_t clock, struct timespec *now)
{
    static time_t now_s = 1;
    *now = (struct timespec){.tv_sec = now_s += leap_s};
    return 0;
}

/* What a change of the kit's log is known to be: read once, without a filter. */
struct all {
    uint64_t ts[IDS_MAX];
    struct texts tags[IDS_MAX];
    struct bytes rows;
    uint64_t last;
};

static void learn(struct node *node, struct all *all)
{
    const struct message_page *page = ask(node, (struct message_read){.limit = 10000}, NULL);
    struct change change;
    uint64_t id, ts;
    *all = (struct all){.last = page->last_id};
    bytes_append_span(&all->rows, page->rows);
    struct span rest = bytes_span(&all->rows), row, hash;
    while (rest.size > 0) {
        CHECK(wire_take(&rest, &row));
        CHECK(change_row_decode(row, &id, &ts, &hash, &change) == 0);
        all->ts[id] = ts;
        all->tags[id] = change.tags;
    }
}

static bool wanted(const struct all *all, const struct message_read *read, uint64_t id)
{
    struct filter filter = {&read->tags, &read->all_tags, &read->no_tags};
    return id > read->since && (read->until == 0 || id <= read->until) &&
           all->ts[id] >= read->since_time &&
           (read->until_time == 0 || all->ts[id] < read->until_time) &&
           filter_matches(&filter, &all->tags[id]);
}

static uint32_t expect(const struct all *all, const struct message_read *read, uint64_t *ids)
{
    uint32_t count = 0;
    for (uint64_t id = 1; id <= all->last; id++)
        if (wanted(all, read, id))
            ids[count++] = id;
    return count;
}

/* Walks all pages forwards, then all of them backwards: both show what is expected, once. Pages of
 * a hurried node may end anywhere, but each goes on. */
static void check_walks(struct node *node, const struct all *all, struct message_read read)
{
    uint64_t expected[IDS_MAX], ids[IDS_MAX];
    uint32_t count = expect(all, &read, expected), seen = 0;
    struct message_read forwards = read;
    for (bool end = false; !end;) {
        const struct message_page *page = ask(node, forwards, NULL);
        CHECK(page->error.size == 0);
        uint32_t got = ids_of(page, ids);
        CHECK(seen + got <= count);
        CHECK(memcmp(ids, expected + seen, got * sizeof *ids) == 0);
        seen += got;
        end = page->at_end;
        CHECK(node->patience > 0 ? !end || seen == count : end == (seen == count));
        CHECK(page->next_id >= forwards.since && page->scanned_to == page->next_id);
        CHECK(end || page->next_id > forwards.since);
        forwards.since = page->next_id;
    }
    read.last = true;
    for (bool start = false; !start;) {
        const struct message_page *page = ask(node, read, NULL);
        CHECK(page->error.size == 0);
        uint32_t got = ids_of(page, ids);
        CHECK(got <= count);
        CHECK(memcmp(ids, expected + count - got, got * sizeof *ids) == 0);
        count -= got;
        start = page->at_start;
        CHECK(node->patience > 0 ? !start || count == 0 : start == (count == 0));
        CHECK(start || read.before == 0 || page->prev_id < read.before);
        read.before = page->prev_id;
    }
}

static void check_filters(struct node *node, uint32_t patience)
{
    static const char *const lists[] = {"",      "third", "rare", "odd/*", "third odd/one",
                                        "never", "all"};
    struct all all;
    learn(node, &all);
    node->patience = patience;
    for (size_t any = 0; any < COUNT_OF(lists); any++)
        for (size_t every = 0; every < COUNT_OF(lists); every++)
            for (size_t none = 0; none < COUNT_OF(lists); none++)
                check_walks(node, &all,
                            (struct message_read){.tags = texts_of(lists[any]),
                                                  .all_tags = texts_of(lists[every]),
                                                  .no_tags = texts_of(lists[none]),
                                                  .limit = 40});
    bytes_close(&all.rows);
}

static void check_ranges(struct node *node)
{
    struct all all;
    learn(node, &all);
    for (uint64_t id = 1; id <= all.last; id += 23) {
        for (int shift = -1; shift <= 1; shift++) {
            uint64_t ts = all.ts[id] + (uint64_t)(int64_t)shift;
            struct message_read read = {.since_time = ts, .limit = 100};
            check_walks(node, &all, read);
            read.tags = texts_of("third");
            read.until_time = all.ts[id] + 40;
            check_walks(node, &all, read);
            read.until = id + 30;
            read.since = id / 2;
            check_walks(node, &all, read);
            uint64_t ids[IDS_MAX], newest = 0;
            for (uint64_t at = 1; at <= all.last; at++)
                newest = all.ts[at] <= ts ? at : newest;
            const struct message_page *page =
                ask(node, (struct message_read){.at_time = ts, .limit = 1}, NULL);
            CHECK(ids_of(page, ids) == (newest > 0));
            CHECK((newest > 0 ? ids[0] : 0) == newest);
        }
    }
    bytes_close(&all.rows);
}

static void open_node(struct node *node, bool sealed)
{
    node_open(node, PARTS);
    if (sealed)
        seal_all(node);
}

TEST(filters_match_what_a_walk_finds)
{
    struct node node;
    for (int sealed = 0; sealed < 2; sealed++) {
        open_node(&node, sealed);
        check_filters(&node, 0);
        node_close(&node);
    }
}

/* S10: however early time is up, each page goes on where the one before it ended. */
TEST(hurried_pages_show_everything_once)
{
    struct node node;
    for (uint32_t patience = 1; patience <= PARTS; patience++) {
        open_node(&node, patience % 2);
        check_filters(&node, patience);
        node_close(&node);
    }
}

TEST(a_hurried_page_reads_changes_if_its_lists_take_too_long)
{
    struct node node;
    open_node(&node, true);
    node.patience = 1;
    const struct message_read read = {.tags = texts_of("never odd/* rare third"), .until = 20};
    const struct message_page *page = ask(&node, read, NULL);
    CHECK(page->error.size == 0 && !page->at_end && page->next_id > 0 && page->next_id < 20);
    CHECK(node.segments.handles[0]->costly_scan != 0);
    node_close(&node);
}

TEST(times_and_ranges_find_what_a_walk_finds)
{
    struct node node;
    for (int sealed = 0; sealed < 2; sealed++) {
        open_node(&node, sealed);
        check_ranges(&node);
        node_close(&node);
    }
}

TEST(reverse_turns_the_rows_and_nothing_else)
{
    struct node node;
    uint64_t up[IDS_MAX], down[IDS_MAX];
    open_node(&node, true);
    const struct message_page *page =
        ask(&node, (struct message_read){.last = true, .limit = 7}, "third");
    uint32_t count = ids_of(page, up);
    CHECK(count == 7);
    page = ask(&node, (struct message_read){.reverse = true, .limit = 7}, "third");
    CHECK(ids_of(page, down) == count);
    for (uint32_t i = 0; i < count; i++)
        CHECK(down[i] == up[count - 1 - i]);
    CHECK(page->prev_id == up[0]);
    CHECK(page->at_end);
    node_close(&node);
}

TEST(headers_alone_tell_the_size_of_the_data)
{
    struct node node;
    struct change change;
    struct span hash;
    uint64_t id, ts;
    open_node(&node, true);
    const struct message_page *page = ask(&node, (struct message_read){.limit = 1}, NULL);
    struct bytes whole = {0};
    bytes_append_span(&whole, page->rows);
    CHECK(change_row_decode(bytes_span(&whole), &id, &ts, &hash, &change) == ERR_NONE);
    uint64_t size = change.data.size;
    CHECK(size > 0);
    page = ask(&node, (struct message_read){.limit = 1, .headers_only = true}, NULL);
    CHECK(change_row_decode(page->rows, &id, &ts, &hash, &change) == ERR_NONE);
    CHECK(change.data.size == 0);
    CHECK(change.size == size);
    CHECK(change.tags.count > 0);
    bytes_close(&whole);
    node_close(&node);
}

/* R35: without a match the cursor moves all the same. */
TEST(a_tag_without_a_match_moves_the_cursor_to_the_head)
{
    struct node node;
    open_node(&node, true);
    const struct message_page *page = ask(&node, (struct message_read){.limit = 1}, "never used");
    CHECK(page->count == 0);
    CHECK(page->at_end && page->at_start);
    CHECK(page->next_id == node.apply.at.last_id);
    for (uint32_t part = 1; part + 1 < PARTS; part++)
        CHECK(node.segments.handles[part]->index_reader == NULL); /* by the Bloom filters alone */
    page = ask(&node, (struct message_read){.limit = 1}, "nowhere/*");
    CHECK(page->next_id == node.apply.at.last_id);
    for (uint32_t part = 1; part + 1 < PARTS; part++)
        CHECK(node.segments.handles[part]->index_reader == NULL);
    node_close(&node);
}

/* A bound on the work is no silent omission: the page says how far it looked. */
TEST(a_search_that_is_cut_short_says_so)
{
    struct node node;
    open_node(&node, false);
    struct texts any = texts_of("third"), all = texts_of("odd/*"), none = {0};
    struct filter_scan scan = {.segments = &node.segments, .filter = {&any, &all, &none}};
    uint64_t found;
    scan.steps = FILTER_SCAN_STEPS_MAX - 3;
    CHECK(filter_scan_next(&scan, 0, UINT64_MAX, &found) == ERR_NONE);
    if (found == 0) {
        CHECK(scan.stopped);
        CHECK(scan.reached > 0 && scan.reached < node.apply.at.last_id);
    }
    filter_scan_close(&scan);
    node_close(&node);
}

/* What was cut is an error, never a jump. */
TEST(below_the_first_id_is_truncated)
{
    struct node node;
    open_node(&node, true);
    uint64_t first = 100, ts;
    struct all all;
    learn(&node, &all);
    ts = all.ts[first];
    node.segments.first_id = first;
    static const struct message_read wrong[] = {
        {.limit = 1}, {.since = 98}, {.before = 50}, {.before = 100}, {.last = true, .until = 99}};
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        CHECK(span_is(ask(&node, wrong[i], NULL)->error, "E_TRUNCATED"));
    const struct message_read early[] = {/* the newest of that time may be among what was cut */
                                         {.since_time = 1},
                                         {.since_time = 1, .since = 98},
                                         {.at_time = all.ts[50]},
                                         {.at_time = ts - 1},
                                         {.at_time = 1, .limit = 1},
                                         {.last = true, .until_time = ts},
                                         {.reverse = true, .until_time = all.ts[50]}};
    for (size_t i = 0; i < COUNT_OF(early); i++)
        CHECK(span_is(ask(&node, early[i], NULL)->error, "E_TRUNCATED"));
    const struct message_page *page = ask(&node, (struct message_read){.at_time = ts}, NULL);
    CHECK(page->error.size == 0);
    CHECK(page->count > 0);
    page = ask(&node, (struct message_read){.since_time = ts + 1}, NULL);
    CHECK(page->error.size == 0);
    page = ask(&node, (struct message_read){.since = 99, .limit = 1}, NULL);
    CHECK(page->error.size == 0);
    CHECK(!page->at_start);
    page = ask(&node, (struct message_read){.last = true, .limit = 10000}, NULL);
    CHECK(page->error.size == 0);
    CHECK(page->prev_id == first);
    CHECK(!page->at_start); /* there was more */
    bytes_close(&all.rows);
    node_close(&node);
}

TEST(a_search_of_trimmed_changes_that_runs_out_of_time_proves_nothing)
{
    struct node node;
    struct message_read read = {.tags = texts_of("rare odd/*"), .no_tags = texts_of("odd/*")};
    open_node(&node, true);
    node.segments.first_id = node.segments.last_id;
    for (leap_s = 1; leap_s >= 0; leap_s--)
        CHECK(span_is(ask(&node, read, NULL)->error, "E_TRUNCATED"));
    leap_s = 0;
    read.tags = texts_of("odd/*");
    CHECK(ask(&node, read, NULL)->error.size == 0);
    node_close(&node);
}

TEST(a_skip_checks_its_position_as_a_page_does)
{
    struct node node;
    const struct query_callbacks callbacks = {0};
    struct message_read read = {.since = 98};
    uint64_t id = read.since;
    open_node(&node, true);
    node.segments.first_id = 100;
    CHECK(query_skip(&node.segments, &callbacks, &read, &node.buffers, &id) == ERR_TRUNCATED);
    id = read.since = node.segments.last_id + 1;
    CHECK(query_skip(&node.segments, &callbacks, &read, &node.buffers, &id) == ERR_AHEAD);
    node_close(&node);
}

TEST(an_intact_record_of_another_log_is_not_returned)
{
    struct node node;
    struct log_kit other = {.last = 1, .term = 1, .ts = 1001};
    node_open(&node, 1);
    struct segment *file = node.files[0];
    CHECK(store_begin(&file->store) == ERR_NONE && segment_truncate(file, 2) == ERR_NONE);
    CHECK(segment_append(file, kit_put(&other, 2, 1, 3, NULL, "other")) == ERR_NONE);
    CHECK(store_commit(&file->store) == ERR_NONE);
    for (int pushed = 0; pushed < 2; pushed++) {
        const struct message_read read = {.until = 3, .is_pushed = pushed};
        const struct message_page *page = ask(&node, read, NULL);
        CHECK(span_is(page->error, "E_CORRUPT") && page->rows.size == 0);
    }
    kit_close(&other);
    node_close(&node);
}

/* ---- long reads ------------------------------------------------------------------------------
 */

enum { LARGE = 300, LARGE_SIZE = 64 << 10 };

/* One key that was overwritten again and again: more than one page may read. */
static void open_large(struct node *node)
{
    struct bytes body = {0};
    struct change change = {.has_key = true, .key = SPAN_TEXT("counter")};
    uint8_t *data = bytes_zeroed(LARGE_SIZE, 1);
    change.data = SPAN(data, LARGE_SIZE);
    change.tags = texts_of("large");
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    node_open(node, 0);
    begin_part(node, 0);
    for (uint64_t i = 1; i <= LARGE; i++)
        take(node, kit_raw(&node->kit, i, 1, bytes_span(&body)), 0);
    bytes_close(&body);
    bytes_free(data);
}

/* Goes through all pages, forwards or backwards, and counts them; `shown`: rows on all of them. */
static uint32_t count_pages(struct node *node, struct message_read read, uint64_t *shown)
{
    uint32_t pages = 0;
    bool over = false;
    for (*shown = 0; !over; pages++) {
        const struct message_page *page = ask(node, read, NULL);
        CHECK(page->error.size == 0);
        *shown += page->count;
        over = read.last ? page->at_start : page->at_end;
        CHECK(over || (read.last ? page->prev_id < read.before || read.before == 0
                                 : page->next_id > read.since));
        read.last ? (read.before = page->prev_id) : (read.since = page->next_id);
    }
    return pages;
}

/* S10: what a page leaves out was read all the same. */
TEST(a_page_reads_little_however_little_it_shows)
{
    struct node node;
    uint64_t shown;
    open_large(&node);
    struct message_read reads[] = {
        {.limit = 10000, .headers_only = true},
        {.limit = 10000, .latest = true},
        {.limit = 10000, .headers_only = true, .tags = texts_of("large")}};
    uint64_t rows[] = {LARGE, 1, LARGE};
    uint32_t least = (uint32_t)((uint64_t)LARGE * LARGE_SIZE / QUERY_READ_MAX);
    for (size_t i = 0; i < COUNT_OF(reads); i++) {
        for (int last = 0; last < 2; last++) {
            reads[i].last = last;
            uint32_t pages = count_pages(&node, reads[i], &shown);
            CHECK(shown == rows[i]);
            CHECK(pages > least && pages <= least + 2);
        }
    }
    node_close(&node);
}

TEST_MAIN()
