/* Which process has a consumer's name: single rules, and seeded stories against a model. */
#include "protocol/tables/consumer_seats.h"

#include "protocol/tables/consumer_forks.h"
#include "protocol/tables/consumer_listing.h"
#include "protocol/tables/settings.h"
#include "tests/kit/test.h"

#include <stdio.h>

#define NONE CONSUMER_UNCHANGED

static struct consumer_set set, copy; /* the copy only receives the updates */
static struct table_context at_log;
static struct bytes news;
static char history[17];

static int set_up(void **state)
{
    at_log = (struct table_context){.ts = 100,
                                    .first_id = 1,
                                    .last_id = 1000,
                                    .history = 0xabc,
                                    .feature_level = SETTINGS_LEVEL_SEATS};
    return 0;
}

static int tear_down(void **state)
{
    consumer_set_close(&set);
    consumer_set_close(&copy);
    bytes_close(&news);
    return 0;
}

/* A report with a `history` gets that of the log. */
static enum err apply(struct consumer_report report)
{
    static const uint8_t writer[16];
    static struct revocations revocations;
    SCOPED(bytes) body = {0};
    SCOPED(bytes) updates = {0};
    struct consumer_update update;
    snprintf(history, sizeof history, "%016llx", (unsigned long long)at_log.history);
    report.name = report.name.size > 0 ? report.name : SPAN_TEXT("a");
    report.history = report.history.size > 0 ? SPAN_TEXT(history) : report.history;
    report.position = report.history.size > 0 || report.incomplete ? report.position : NONE;
    report.hold_s = NONE;
    consumer_reports_encode(&report, &body);
    bytes_clear(&news);
    const struct consumer_origin origin = {CONSUMER_SET_MAX, writer, &revocations, &news};
    enum err err = consumer_reports_apply(&set, bytes_span(&body), &at_log, &origin, &updates);
    for (struct span rest = bytes_span(&updates); consumer_set_next_update(&rest, &update);)
        CHECK(consumer_set_apply_update(&copy, &update) == ERR_NONE);
    CHECK(copy.count == set.count && copy.checksum == set.checksum);
    return err;
}

#define APPLY(...) apply((struct consumer_report){__VA_ARGS__})
#define AT(id)     .history = SPAN("h", 1), .position = id

static struct consumer_row row_of(const char *name)
{
    struct consumer_row row;
    (void)consumer_set_find(&copy, SPAN_TEXT(name), &row);
    return row;
}

static uint64_t rows_with(uint64_t seat)
{
    const struct consumer_seat_count *counts = (const void *)set.seats.data;
    for (size_t i = 0; i < set.seats.size / sizeof *counts; i++)
        if (counts[i].seat == seat)
            return counts[i].rows;
    return 0;
}

TEST(a_claim_of_a_new_name_makes_a_row_that_nobody_resumes_from_and_that_ends_with_the_seat)
{
    SCOPED(bytes) listed = {0};
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_NONE);
    CHECK_NUMBER(consumer_listing_encode_unpaged(&at_log, &set, SPAN("", 0), SPAN("a", 1), &listed),
                 0);
    CHECK(APPLY(.process = 2, .seat = 7, .claim = true) == ERR_LOCKED);
    CHECK(APPLY(.process = 1, .release = true) == ERR_NONE);
    CHECK_NUMBER(set.count, 0);
    CHECK_NUMBER(set.seats.size, 0);
}

TEST(only_its_own_process_can_remove_a_name_in_use_and_it_keeps_the_seat)
{
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_NONE);
    CHECK(APPLY(.process = 1, AT(5)) == ERR_NONE);
    CHECK(APPLY(0) == ERR_LOCKED);
    CHECK(APPLY(.process = 2) == ERR_LOCKED);
    CHECK(APPLY(.process = 1) == ERR_NONE);
    const struct consumer_row row = row_of("a");
    CHECK(consumer_seats_is_placeholder(&row) && row.seat == 7);
}

TEST(a_reset_keeps_the_seat_and_a_watcher_has_none)
{
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_NONE);
    CHECK(APPLY(.process = 2, .incomplete = true, .position = 3) == ERR_LOCKED);
    CHECK(APPLY(.process = 1, .incomplete = true, .position = 3) == ERR_NONE);
    CHECK(APPLY(.process = 1, AT(5)) == ERR_NONE);
    CHECK(APPLY(.process = 2, .lost = true) == ERR_LOCKED);
    CHECK_NUMBER(row_of("a").seat, 7);
    CHECK(APPLY(.prefix = SPAN("p", 1), AT(6)) == ERR_NONE);
    CHECK(APPLY(.process = 2, .seat = 8, .claim = true) == ERR_NONE);
    CHECK_NUMBER(set.seats.size, 0);
    CHECK_NUMBER(row_of("a").failed_at, 0);
}

TEST(a_restored_row_admits_whoever_resumes_but_no_new_process)
{
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_NONE);
    CHECK(APPLY(.process = 1, AT(5)) == ERR_NONE);
    at_log.parent = at_log.history++;
    CHECK(APPLY(.process = 3, .seat = 8, .claim = true) == ERR_LOCKED);
    CHECK(APPLY(.process = 2, .seat = 8, .claim = true, .resumes = true) == ERR_NONE);
    CHECK(APPLY(.process = 2, .proven = true, AT(6)) == ERR_NONE);
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true, .resumes = true) == ERR_LOCKED);
}

TEST(a_vacate_frees_only_its_seat_and_a_limited_number_of_rows)
{
    char name[16];
    for (uint32_t i = 0; i < CONSUMER_VACATE_MAX + 4; i++) {
        snprintf(name, sizeof name, "n%u", i);
        CHECK(APPLY(.name = SPAN_TEXT(name), .process = 1, .seat = i == 9 ? 8 : 7, .claim = true) ==
              ERR_NONE);
    }
    CHECK(APPLY(.name = SPAN_TEXT(CONSUMER_FORKS_ALL), .seat = 7, .vacate = true) == ERR_NONE);
    CHECK(rows_with(7) == 3 && rows_with(8) == 1);
    CHECK(CONSUMER_VACATE_MAX * (sizeof(struct consumer_seat_news) + CONSUMER_LONG_NAME_MAX) <
          CONSUMER_SEAT_NEWS_MAX);
}

TEST(the_fields_of_seats_need_their_level_and_each_other)
{
    CHECK(APPLY(.claim = true) == ERR_BAD_REQUEST);
    CHECK(APPLY(.release = true) == ERR_BAD_REQUEST);
    CHECK(APPLY(.vacate = true) == ERR_BAD_REQUEST);
    CHECK(APPLY(.process = 1, .claim = true, AT(5)) == ERR_BAD_REQUEST);
    CHECK(APPLY(.process = 1, .move = true, AT(5)) == ERR_BAD_REQUEST);
    CHECK(APPLY(.process = 1, .prefix = SPAN("p", 1), AT(5)) == ERR_BAD_REQUEST);
    CHECK(APPLY(.process = CONSUMER_PROCESS_MAX + 1, AT(5)) != ERR_NONE);
    at_log.owner = SPAN_TEXT("b");
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_DENIED && news.size == 0);
    at_log.owner = SPAN("", 0);
    at_log.feature_level = SETTINGS_LEVEL_SEATS - 1;
    CHECK(APPLY(.process = 1, .seat = 7, .claim = true) == ERR_BAD_REQUEST);
    CHECK_NUMBER(set.count, 0);
}

/* ---- seeded stories -------------------------------------------------------------------------- */

enum { PROCESSES = 3, SEATS = 3, STEPS = 200 };

/* The model does not have the row's numbers. It counts who else has been given the position. */
struct story {
    uint64_t random;
    uint64_t turns, turn_of[PROCESSES + 1]; /* a process may store while its turn is the last one */
    uint64_t holder, seat, position;
    uint64_t heard_seat; /* as the news tell it */
};

static uint64_t draw(struct story *story, uint64_t count)
{
    story->random = story->random * 6364136223846793005u + 1442695040888963407u;
    return (story->random >> 33) % count;
}

static void play_claim(struct story *story, uint64_t process, uint64_t seat)
{
    bool resumes = story->turn_of[process] != 0 && draw(story, 3) > 0;
    bool is_due = resumes ? story->turn_of[process] == story->turns
                          : story->holder == 0 || story->holder == process;
    enum err err = APPLY(.process = process, .seat = seat, .claim = true, .resumes = resumes);
    CHECK_NUMBER(err, is_due ? ERR_NONE : ERR_LOCKED);
    CHECK(news.size > 0);
    if (!is_due)
        return;
    story->turn_of[process] = ++story->turns;
    story->holder = process;
    story->seat = seat;
}

static void play_report(struct story *story, uint64_t process)
{
    bool releases = draw(story, 4) == 0, is_due = story->turn_of[process] == story->turns;
    uint64_t position = draw(story, 1000);
    CHECK_NUMBER(APPLY(.process = process, .release = releases, AT(position)),
                 is_due ? ERR_NONE : ERR_LOCKED);
    if (is_due)
        story->position = max_u64(story->position, position);
    if (releases && story->holder == process)
        story->holder = story->seat = 0;
}

static void play(struct story *story)
{
    uint64_t process = 1 + draw(story, PROCESSES), seat = 1 + draw(story, SEATS);
    uint64_t choice = draw(story, 10);
    bool frees = false;
    if (choice < 3) {
        play_claim(story, process, seat);
    } else if (choice < 6) {
        play_report(story, process);
    } else if (choice == 6) {
        (void)APPLY(.process = process, .seat = seat, .release = true);
        frees = story->holder == process && story->seat == seat;
    } else if (choice == 7) {
        CHECK(APPLY(.name = SPAN_TEXT(CONSUMER_FORKS_ALL), .seat = seat, .vacate = true) ==
              ERR_NONE);
        frees = story->seat == seat;
    } else if (choice == 8) {
        story->position = draw(story, 1000);
        story->turns++;
        CHECK(APPLY(.move = true, AT(story->position)) == ERR_NONE);
    } else { /* a library of 1.5.0 */
        CHECK(APPLY(AT(story->position)) == ERR_NONE);
    }
    if (frees)
        story->holder = story->seat = 0;
}

TEST(in_any_order_of_entries_only_the_last_process_stores_and_the_news_tell_each_seat)
{
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct story story = {
            .random = seed, .turns = 1, .turn_of[1] = 1, .holder = 1, .seat = 1, .heard_seat = 1};
        tear_down(NULL);
        CHECK(APPLY(.process = 1, .seat = 1, .claim = true) == ERR_NONE);
        CHECK(APPLY(.process = 1, AT(0)) == ERR_NONE);
        for (uint32_t step = 0; step < STEPS; step++) {
            struct consumer_seat_news one;
            struct span name;
            play(&story);
            for (struct span rest = bytes_span(&news);
                 consumer_seats_next_news(&rest, &one, &name);)
                story.heard_seat = one.seat;
            CHECK_NUMBER(row_of("a").position, story.position);
            CHECK_NUMBER(row_of("a").seat, story.seat);
            CHECK_NUMBER(story.heard_seat, story.seat);
            CHECK_NUMBER(set.seats.size, story.seat != 0 ? sizeof(struct consumer_seat_count) : 0);
        }
    }
}

TEST_MAIN_FIXTURE(set_up, tear_down)
