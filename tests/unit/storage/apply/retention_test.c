/* retention: what may go, from settings, ages, bytes and the other servers; both rules together. */
#include "storage/apply/retention.h"

#include "tests/kit/test.h"

enum { FILES = 4, FILE_IDS = 1000 };

/* Ten thousand changes, one to an entry; the four oldest files are sealed, 1000 bytes each. */
struct log {
    struct settings settings;
    struct retention_segment parts[FILES];
    struct retention_facts facts;
};

static struct log *make(struct log *log)
{
    *log = (struct log){.settings = settings_default};
    for (uint64_t i = 0; i < FILES; i++)
        log->parts[i] =
            (struct retention_segment){(i + 1) * FILE_IDS, (i + 1) * FILE_IDS + 1, 1000};
    log->settings.peer_records = 5000;
    log->facts = (struct retention_facts){.settings = &log->settings,
                                          .first_id = 1,
                                          .last_id = 10000,
                                          .young_id = 1,
                                          .last_index = 10000,
                                          .live_index = 10000,
                                          .down_index = 10000,
                                          .segments = log->parts,
                                          .segment_count = FILES,
                                          .bytes = 10000};
    return log;
}

static uint64_t first_of(const struct log *log)
{
    struct retention_cut cut = {0};
    retention_compute(&log->facts, &cut);
    return cut.first_id;
}

static uint64_t keep_of(const struct log *log)
{
    struct retention_cut cut = {0};
    retention_compute(&log->facts, &cut);
    return cut.keep_index;
}

static bool worth(const struct log *log)
{
    struct retention_cut cut = {0};
    retention_compute(&log->facts, &cut);
    return retention_is_worthwhile(&log->facts, &cut);
}

TEST(an_erasure_is_trimmed_after_5_s_despite_holders_and_servers)
{
    const struct erasure erasure = {.index = 900, .ts = 1, .last_id = 800, .hash = {7}};
    const uint64_t due_ts = 1 + 5 * TABLE_NS_PER_S;
    struct retention_facts facts = {.first_id = 1, .hold_id = 1};
    struct retention_cut cut = {0};
    CHECK(!retention_compute_erasure(&facts, &(struct erasure){0}, due_ts, &cut));
    CHECK(!retention_compute_erasure(&facts, &erasure, due_ts - 1, &cut));
    CHECK(retention_compute_erasure(&facts, &erasure, due_ts, &cut));
    CHECK(cut.first_id == 801 && cut.keep_index == 901 && cut.by_bytes && cut.hash[0] == 7);
    facts.first_id = 801; /* an ordinary trim has kept the entries for a server */
    CHECK(retention_compute_erasure(&facts, &erasure, due_ts, &cut));
    facts.keep_index = 901;
    CHECK(!retention_compute_erasure(&facts, &erasure, due_ts, &cut));
}

TEST(nothing_is_said_so_nothing_goes)
{
    struct log log;
    CHECK(first_of(make(&log)) == 1 && !worth(&log));
    log.facts.young_id = 10001; /* all is old, but nobody asked */
    CHECK(first_of(&log) == 1);
}

TEST(records_and_age_must_both_allow_it)
{
    struct log log;
    make(&log)->settings.min_records = 3000;
    CHECK(first_of(&log) == 7001 && worth(&log));
    log.settings.min_age_s = 60;
    log.facts.young_id = 5000;
    CHECK(first_of(&log) == 5000);
    log.facts.young_id = 9000;
    CHECK(first_of(&log) == 7001);
    log.settings.min_records = 0;
    CHECK(first_of(&log) == 9000);
    log.facts.young_id = 10001;
    CHECK(first_of(&log) == 10001 && worth(&log)); /* everything is old */
    log.settings.min_records = 20000;
    CHECK(first_of(&log) == 1);
}

/* R123: the cases by which the Go project of this name tests how it cuts its log. One of them ends
 * otherwise: there a store that is asked to keep 0 records of age 0 is emptied, though no server
 * asks so; here whoever says nothing keeps everything. */
TEST(the_log_is_cut_as_by_the_go_project)
{
    static const struct {
        uint64_t first_id, last_id, min_records, min_age_s, young_id, hold_id, wanted;
    } cases[] = {
        {1, 0, 1000, 60, 1, 0, 1}, /* there is nothing */
        {1, 100, 50, 0, 1, 0, 51}, /* by their number */
        {51, 100, 50, 0, 1, 0, 51},
        {1, 100, 100, 0, 1, 0, 1},   /* as many as must stay */
        {1, 100, 0, 1, 101, 0, 101}, /* all of them */
        {101, 100, 0, 1, 101, 0, 101},
        {1, 100, 0, 0, 101, 0, 1},
        {1, 30, 2, 360, 11, 0, 11}, /* ten are ten minutes old, ten five, and ten one */
        {11, 30, 2, 120, 21, 0, 21},
        {1, 100, 0, 1, 101, 98, 98}, /* not past what somebody needs */
        {98, 100, 0, 1, 101, 0, 101},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct log log;
        make(&log)->settings.min_records = cases[i].min_records;
        log.settings.min_age_s = cases[i].min_age_s;
        log.facts.segment_count = 0;
        log.facts.first_id = cases[i].first_id;
        log.facts.last_id = cases[i].last_id;
        log.facts.young_id = cases[i].young_id;
        log.facts.hold_id = cases[i].hold_id;
        CHECK(first_of(&log) == cases[i].wanted);
        CHECK(worth(&log) == (cases[i].wanted > cases[i].first_id));
    }
}

TEST(a_holder_keeps_what_it_needs_but_not_from_a_full_disk)
{
    struct log log;
    make(&log)->facts.hold_id = 4000;
    CHECK(first_of(&log) == 1); /* a hold lets nothing go that was not to go */
    log.settings.min_records = 3000;
    CHECK(first_of(&log) == 4000);
    log.facts.hold_id = 9000;
    CHECK(first_of(&log) == 7001);
    log.facts.hold_id = 10;
    log.facts.first_id = 50; /* never back */
    CHECK(first_of(&log) == 50);
    log.facts.first_id = 1;
    log.facts.hold_id = 1500;
    log.settings.max_bytes = 8500;
    CHECK(first_of(&log) == 2001);
    log.facts.hold_id = 0;
    CHECK(first_of(&log) == 7001);
}

TEST(the_rule_of_a_tag_keeps_what_the_others_would_let_go)
{
    struct log log;
    make(&log)->facts.rule_id = 4000;
    CHECK(first_of(&log) == 1); /* it lets nothing go that was not to go */
    log.settings.min_records = 3000;
    CHECK(first_of(&log) == 4000);
    log.facts.hold_id = 5000;
    CHECK(first_of(&log) == 4000);
    log.facts.hold_id = 3000;
    CHECK(first_of(&log) == 3000);
    log.facts.rule_id = 9000;
    log.facts.hold_id = 0;
    CHECK(first_of(&log) == 7001);
    log.facts.rule_id = 1500;
    log.settings.max_bytes = 8500;
    CHECK(first_of(&log) == 2001);
}

TEST(too_many_bytes_override_both)
{
    struct log log;
    make(&log)->settings.max_bytes = 8500;
    CHECK(first_of(&log) == 2001 && worth(&log));
    log.settings.min_records = 20000;
    log.settings.min_age_s = 1000000;
    CHECK(first_of(&log) == 2001);
    log.settings.max_bytes = 10000;
    CHECK(first_of(&log) == 1);
    log.settings.max_bytes = 1; /* the file that is written stays */
    CHECK(first_of(&log) == 4001);
}

TEST(what_a_server_lacks_stays_within_its_limit)
{
    struct log log;
    make(&log)->settings.min_records = 1;
    CHECK(keep_of(&log) == 10000);
    log.facts.live_index = 7000;
    CHECK(keep_of(&log) == 7000);
    log.facts.down_index = 6000;
    CHECK(keep_of(&log) == 6000);
    log.facts.down_index = 0; /* not known: no further back than the limit */
    CHECK(keep_of(&log) == 5000);
    log.settings.max_bytes =
        9000; /* the disk goes before one that is down, not before one that is up */
    CHECK(keep_of(&log) == 7000);
    log.facts.live_index = 10;
    CHECK(keep_of(&log) == 5000);
    log.facts.keep_index = 9000; /* never back */
    CHECK(keep_of(&log) == 9000);
}

TEST(a_server_that_catches_up_keeps_its_entries_until_the_log_is_too_large)
{
    struct log log;
    make(&log)->settings.min_records = 1;
    log.facts.live_index = 10;
    log.facts.needed_entries = 9990;
    CHECK_NUMBER(keep_of(&log), 10);
    log.settings.max_bytes = 10000;
    CHECK_NUMBER(keep_of(&log), 10);
    log.settings.max_bytes = 9999;
    CHECK_NUMBER(keep_of(&log), 5000);
}

/* Ids may be hidden long before the files can go; when they can, that is worth an entry. */
TEST(a_file_that_can_go_now_is_worth_an_entry)
{
    struct log log;
    make(&log)->settings.min_records = 10000 - 2 * FILE_IDS - 5;
    log.settings.peer_records = 20000;
    log.facts.first_id = 2 * FILE_IDS + 6;
    log.facts.keep_index = 500;
    log.facts.live_index = 999;
    CHECK(!worth(&log));
    log.facts.live_index = 1000; /* entry 1000 itself is still needed, for its term */
    CHECK(!worth(&log));
    log.facts.live_index = 1001;
    CHECK(worth(&log));
    log.facts.keep_index = 1001;
    CHECK(!worth(&log));
}

TEST(a_few_changes_are_not_worth_an_entry)
{
    struct log log;
    make(&log)->settings.min_records = 800;
    log.facts.segment_count = 0;
    log.facts.first_id = 10001 - 899;
    CHECK(first_of(&log) == 9201 && !worth(&log));
    log.facts.first_id = 10001 - 900;
    CHECK(worth(&log));
}

/* Nobody writes, and its changes grow old: each cut is an entry, and they must come to an end. */
TEST(a_log_that_only_ages_is_cut_a_few_times_and_then_no_more)
{
    enum { HOURS = 30 * 24, YOUNG_HOURS = 500 };
    struct log log;
    uint64_t cuts = 0, newest = 0;
    make(&log)->settings.min_age_s = 3600;
    for (uint64_t hour = 1; hour <= HOURS; hour++) {
        struct retention_cut cut = {0};
        log.facts.young_id = 1 + (hour < YOUNG_HOURS ? hour : YOUNG_HOURS) * 20;
        retention_compute(&log.facts, &cut);
        if (!retention_is_worthwhile(&log.facts, &cut))
            continue;
        cuts++;
        newest = hour;
        log.facts.first_id = cut.first_id;
        log.facts.keep_index = cut.keep_index;
        log.facts.live_index = log.facts.down_index = ++log.facts.last_index;
    }
    CHECK(log.facts.first_id == 10001 && newest == YOUNG_HOURS && cuts < 100);
}

TEST(the_record_is_read_back_and_garbage_is_not)
{
    SCOPED(bytes) body = {0};
    struct retention_cut cut = {.first_id = 7, .keep_index = 8, .settings_index = 9}, back;
    memset(cut.hash, 5, sizeof cut.hash);
    retention_encode(&cut, &body);
    CHECK(retention_decode(bytes_span(&body), &back) == ERR_NONE);
    CHECK(back.first_id == 7 && back.keep_index == 8 && back.settings_index == 9);
    CHECK(memcmp(cut.hash, back.hash, sizeof cut.hash) == 0 && !back.by_bytes);
    CHECK(retention_decode(SPAN(body.data, body.size - 1), &back) == ERR_BAD_MESSAGE);
    CHECK(retention_decode(SPAN(NULL, 0), &back) == ERR_BAD_MESSAGE);
}

TEST(the_record_says_whether_the_limit_in_bytes_made_it)
{
    struct log log;
    SCOPED(bytes) body = {0};
    struct retention_cut cut = {0}, back;
    make(&log)->settings.min_records = 10000;
    log.settings.max_bytes = log.facts.bytes - 1;
    retention_compute(&log.facts, &cut);
    CHECK(cut.first_id > log.facts.first_id && !cut.by_bytes); /* other servers do not know it */
    log.settings.feature_level = 2;
    retention_compute(&log.facts, &cut);
    CHECK(cut.by_bytes);
    retention_encode(&cut, &body);
    CHECK(retention_decode(bytes_span(&body), &back) == ERR_NONE && back.by_bytes);
    body.data[body.size - 1] = 2;
    CHECK(retention_decode(bytes_span(&body), &back) == ERR_BAD_MESSAGE);
    log.settings.max_bytes = 0;
    log.settings.min_records = 5;
    retention_compute(&log.facts, &cut);
    CHECK(cut.first_id > log.facts.first_id && !cut.by_bytes);
}

TEST_MAIN()
