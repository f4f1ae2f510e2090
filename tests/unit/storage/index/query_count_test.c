/* query_count_test.c - how many changes match and how large they are: compared with a walk over all
 * rows, on open and on sealed parts. */
#include "storage/index/query_count.h"
#include "tests/kit/node_kit.h"
#include "tests/kit/process_io_kit.h"
#include "tests/kit/texts_kit.h"
#include "tests/kit/test.h"

enum { MANY = 8192, MANY_A_PUT = 1024 };

static struct message_weighed weigh(struct node *node, struct message_weigh ask)
{
    struct message_weighed weighed;
    query_count_read(&node->segments, &ask, start_timer(node), &node->buffers, &weighed);
    return weighed;
}

/* Goes on until the end of the range, and sums up. */
static struct message_weighed count_all(struct node *node, struct message_weigh ask, uint32_t *asks)
{
    struct message_weighed sum = {.exact = true};
    for (*asks = 0; !sum.at_end; ++*asks) {
        struct message_weighed handle = weigh(node, ask);
        CHECK(handle.error.size == 0);
        CHECK(handle.at_end || handle.scanned_to > ask.since);
        sum.count += handle.count;
        sum.bytes += handle.bytes;
        sum.exact = sum.exact && handle.exact;
        sum.at_end = handle.at_end;
        sum.scanned_to = ask.since = handle.scanned_to;
    }
    return sum;
}

/* The same from the pages of a list. */
static struct message_weighed walk(struct node *node, const struct message_weigh *like)
{
    struct message_weighed sum = {.exact = true};
    struct message_read read = {.since = like->since,
                                .until = like->until,
                                .tags = like->tags,
                                .all_tags = like->all_tags,
                                .no_tags = like->no_tags,
                                .since_time = like->since_time,
                                .until_time = like->until_time,
                                .limit = 10000};
    for (bool end = false; !end;) {
        const struct message_page *page = ask(node, read, NULL);
        sum.count += page->count;
        sum.bytes += page->rows.size;
        end = page->at_end;
        read.since = page->next_id;
    }
    return sum;
}

static void check(struct node *node, struct message_weigh ask)
{
    uint32_t asks;
    struct message_weighed known = walk(node, &ask), sum;
    for (int exact = 0; exact < 2; exact++) {
        ask.exact = exact;
        sum = count_all(node, ask, &asks);
        CHECK(sum.count == known.count);
        CHECK(sum.bytes == known.bytes); /* so few are all read */
        CHECK(sum.exact);
    }
}

static void check_filters(struct node *node)
{
    static const char *const lists[] = {"",      "third", "rare", "odd/*", "third odd/one",
                                        "never", "all"};
    uint64_t last = node->apply.at.last_id;
    for (size_t any = 0; any < COUNT_OF(lists); any++)
        for (size_t every = 0; every < COUNT_OF(lists); every++)
            for (size_t none = 0; none < COUNT_OF(lists); none++) {
                struct message_weigh ask = {.tags = texts_of(lists[any]),
                                            .all_tags = texts_of(lists[every]),
                                            .no_tags = texts_of(lists[none])};
                check(node, ask);
                ask.since = last / 3;
                ask.until = last - 20;
                check(node, ask);
            }
}

static void check_ranges(struct node *node)
{
    uint64_t last = node->apply.at.last_id, ts = node->apply.at.ts;
    for (uint64_t since = 0; since <= last; since += 19)
        for (uint64_t until = 0; until <= last + 30; until += 37) {
            check(node, (struct message_weigh){.since = since, .until = until});
            check(node, (struct message_weigh){
                            .since = since, .until = until, .tags = texts_of("third")});
        }
    for (uint64_t time = ts - 220; time < ts + 10; time += 17)
        check(node, (struct message_weigh){
                        .since_time = time, .until_time = time + 90, .tags = texts_of("odd/*")});
}

TEST(hurried_counts_add_up)
{
    struct node node;
    node_open(&node, PARTS);
    seal_all(&node);
    const struct message_weigh filters[] = {
        {.tags = texts_of("third")},
        {.tags = texts_of("odd/*"), .since = 30, .until = 200},
        {.tags = texts_of("never odd/* rare"),
         .all_tags = texts_of("all"),
         .no_tags = texts_of("third")},
    };
    for (node.patience = 1; node.patience <= 8; node.patience++)
        for (size_t i = 0; i < COUNT_OF(filters); i++)
            check(&node, filters[i]);
    node_close(&node);
}

TEST(counts_are_what_a_walk_finds)
{
    struct node node;
    for (int sealed = 0; sealed < 2; sealed++) {
        node_open(&node, PARTS);
        if (sealed)
            seal_all(&node);
        check_filters(&node);
        check_ranges(&node);
        node_close(&node);
    }
}

/* Changes of 0 to 900 bytes in a rhythm, behind those of the kit, in one part. */
static void add_many(struct node *node)
{
    char data[1000];
    struct bytes body = {0};
    memset(data, 'x', sizeof data);
    for (uint32_t at = 0; at < MANY; at += MANY_A_PUT) {
        bytes_clear(&body);
        change_body_begin(&body, MANY_A_PUT);
        for (uint32_t i = 0; i < MANY_A_PUT; i++) {
            struct change change = {.data = SPAN(data, i % 4 * 300)};
            change.tags.at[change.tags.count++] = SPAN_TEXT(i % 2 ? "many/odd" : "many/even");
            change_body_add(&body, &change);
        }
        uint64_t n = node->kit.last + 1;
        take(node, kit_raw(&node->kit, n, 1, bytes_span(&body)), 0);
    }
    bytes_close(&body);
}

TEST(many_are_counted_exactly_and_weighed_by_some)
{
    static const char *const lists[] = {"", "many/*", "many/even", "many/odd third"};
    struct node node;
    node_open(&node, 1);
    add_many(&node);
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        struct message_weigh ask = {.tags = texts_of(lists[i])};
        struct message_weighed known = walk(&node, &ask);
        uint32_t asks;
        struct message_weighed sum = count_all(&node, ask, &asks);
        CHECK(asks == 1);
        CHECK(sum.count == known.count);
        CHECK(sum.count >= MANY / 2);
        CHECK(!sum.exact);
        CHECK(sum.bytes > known.bytes * 95 / 100);
        CHECK(sum.bytes < known.bytes * 105 / 100);
        node.patience = 1; /* a time limit does not make the sample smaller */
        CHECK(i > 0 || count_all(&node, ask, &asks).bytes == sum.bytes);
        node.patience = 0;
        ask.exact = true;
        sum = count_all(&node, ask, &asks);
        CHECK(sum.count == known.count);
        CHECK(sum.bytes == known.bytes);
        CHECK(sum.exact);
        CHECK(asks > 1 &&
              asks <= 1 + sum.count / QUERY_COUNT_ROWS_MAX + sum.bytes / QUERY_COUNT_BYTES_MAX);
    }
    node_close(&node);
}

/* Other reads wait meanwhile, and each change can only be read together with its whole put. */
TEST(a_sample_does_not_read_a_large_put_for_each_change)
{
    enum { PUT_BYTES = MANY_A_PUT * 450 };
    struct node node;
    node_open(&node, 1);
    add_many(&node);
    uint64_t before = process_io("rchar:");
    CHECK(weigh(&node, (struct message_weigh){.tags = texts_of("many/*")}).count == MANY);
    CHECK(process_io("rchar:") - before < QUERY_COUNT_ROWS_MAX / 4 * PUT_BYTES);
    node_close(&node);
}

TEST(a_large_change_among_small_ones_counts_once)
{
    enum { PUTS = 256, A_PUT = 16, LARGE = 33000 };
    static const char data[LARGE];
    SCOPED(bytes) body = {0};
    struct node node;
    node_open(&node, 1);
    change_body_begin(&body, A_PUT);
    for (uint32_t i = 0; i < A_PUT; i++) {
        struct change change = {.data = SPAN(data, i == A_PUT / 2 ? LARGE : 10)};
        change.tags.at[change.tags.count++] = SPAN_TEXT("mixed");
        change_body_add(&body, &change);
    }
    for (uint32_t i = 0; i < PUTS; i++)
        take(&node, kit_raw(&node.kit, node.kit.last + 1, 1, bytes_span(&body)), 0);
    uint64_t bytes = weigh(&node, (struct message_weigh){.tags = texts_of("mixed")}).bytes;
    CHECK(bytes > PUTS * LARGE / 10 * 7);
    CHECK(bytes < PUTS * LARGE / 10 * 14);
    node_close(&node);
}

/* Few of them are large: what one ask reads has a bound of bytes as well. */
TEST(large_changes_end_an_ask_early)
{
    enum { LARGE = 700000, PUTS = 20 };
    struct node node;
    char *data = bytes_zeroed(1, LARGE + 1);
    memset(data, 'x', LARGE);
    node_open(&node, 1);
    for (uint32_t i = 0; i < PUTS; i++) {
        uint64_t n = node.kit.last + 1;
        take(&node, kit_put(&node.kit, n, 1, 1, "large", data), 0);
    }
    struct message_weigh ask = {.tags = texts_of("large")};
    struct message_weighed one = weigh(&node, ask);
    CHECK(!one.at_end);
    CHECK(one.exact);
    CHECK(one.count >= 1 && one.count <= 2 + QUERY_COUNT_BYTES_MAX / LARGE);
    check(&node, ask);
    bytes_free(data);
    node_close(&node);
}

/* Looks into lists have a bound, too; what was not looked at is not counted, and the sum is whole.
 */
TEST(a_count_that_is_cut_short_goes_on)
{
    struct node node;
    node_open(&node, 1);
    add_many(&node);
    struct texts any = texts_of("many/even many/odd"), none = {0};
    struct filter_scan scan = {.segments = &node.segments, .filter = {&any, &none, &none}};
    struct bytes offsets = {0};
    uint64_t first, next, sum = 0;
    struct segment_handle *handle = node.segments.handles[0];
    segment_set_ids(&node.segments, handle, &first, &next);
    for (uint64_t from = first; from < next; from = scan.reached + 1) {
        scan.steps = FILTER_SCAN_STEPS_MAX - 500;
        scan.stopped = false;
        scan.reached = next - 1;
        bytes_clear(&offsets);
        CHECK(filter_scan_collect(&scan, handle, from, next - 1, &offsets) == ERR_NONE);
        CHECK(scan.stopped || scan.reached == next - 1);
        CHECK(offsets.size / sizeof(uint32_t) <= 500);
        sum += offsets.size / sizeof(uint32_t);
    }
    CHECK(sum == MANY);
    bytes_close(&offsets);
    filter_scan_close(&scan);
    struct message_weigh ask = {.tags = texts_of("many/even many/odd")};
    while (ask.tags.count < TEXTS_MAX) /* each is looked for at every change */
        ask.tags.at[ask.tags.count++] = SPAN_TEXT("never");
    uint32_t asks;
    struct message_weighed all = count_all(&node, ask, &asks);
    CHECK(all.count == MANY);
    CHECK(asks > 1);
    node_close(&node);
}

/* A range without a beginning is that of all that is kept; a named place that was cut is an error.
 */
TEST(what_was_cut_is_not_counted_and_never_skipped)
{
    struct node node;
    node_open(&node, PARTS);
    seal_all(&node);
    uint64_t first = 100, last = node.apply.at.last_id;
    node.segments.first_id = first;
    struct message_weighed all = weigh(&node, (struct message_weigh){0});
    CHECK(all.error.size == 0);
    CHECK(all.count == last - first + 1);
    CHECK(all.first_id == first);
    CHECK(all.scanned_to == last);
    static const struct message_weigh cut[] = {{.since = 98}, {.since = 1}, {.since_time = 1}};
    for (size_t i = 0; i < COUNT_OF(cut); i++)
        CHECK(span_is(weigh(&node, cut[i]).error, "E_TRUNCATED"));
    CHECK(weigh(&node, (struct message_weigh){.since = 99}).count == last - first + 1);
    all = weigh(&node, (struct message_weigh){.until = 99}); /* all of it was cut */
    CHECK(all.count == 0);
    CHECK(all.at_end);
    node_close(&node);
}

TEST(what_is_none_is_refused_and_what_is_damaged_is_told)
{
    struct node node;
    node_open(&node, PARTS);
    seal_all(&node);
    uint64_t last = node.apply.at.last_id;
    CHECK(span_is(weigh(&node, (struct message_weigh){.since = last + 1}).error, "E_AHEAD"));
    struct message_weighed end = weigh(&node, (struct message_weigh){.since = last});
    CHECK(end.error.size == 0 && end.count == 0 && end.at_end);
    end = weigh(&node, (struct message_weigh){.since = 50, .until = 20});
    CHECK(end.error.size == 0 && end.count == 0 && end.at_end);
    node_damage(node.paths[0], "data 5");
    CHECK(restart(&node) == ERR_NONE);
    struct message_weighed damaged = weigh(&node, (struct message_weigh){0});
    CHECK(span_is(damaged.error, "E_CORRUPT"));
    CHECK(damaged.count == 0);
    node_close(&node);
}

TEST_MAIN()
