/* Random reports, revocations, terms, restores and restarts. The set skips most of its rows, so
 * each result is compared with a walk over all of them. */
#include "storage/apply/apply_tables.h"

#include "common/hash.h"
#include "protocol/tables/consumer_reports.h"
#include "protocol/tables/settings.h"
#include "tests/kit/test.h"

#include <inttypes.h>
#include <stdio.h>

enum { STEPS = 4000, NUMBERS = 500, WRITERS = 6, LIMIT = 250 };

static const char *const owners[] = {"a", "a-", "a.1", "ab", "b", "c"};

static struct apply_tables tables;
static struct consumer_set *const set = &tables.consumer_set;
static struct table_context at_log;
static uint64_t seed;

static struct {
    uint32_t digest; /* of all errors and updates */
    uint32_t expired, limited, unrevoked, rows_max;
} seen;

static uint32_t draw(uint32_t bound)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(seed >> 33) % bound;
}

static uint64_t now_s(void)
{
    return at_log.ts / TABLE_NS_PER_S;
}

static struct consumer_expiry expiry(void)
{
    return (struct consumer_expiry){at_log.ts, at_log.history, &tables.revocations};
}

/* ---- the model ------------------------------------------------------------------------------- */

struct walk {
    uint32_t due, all, owned; /* the last two are without due rows and rejections */
    uint64_t first_needed;
};

static struct walk walk(struct span owner)
{
    const struct consumer_expiry at = expiry();
    struct walk found = {0};
    for (uint32_t slot = 0; slot < set->count; slot++) {
        const struct consumer_row row = consumer_set_at(set, slot);
        bool is_due = consumer_expiry_is_due(&at, &row);
        bool counts = !is_due && !consumer_set_is_rejection(&row);
        found.due += is_due;
        found.all += counts;
        found.owned += counts && consumers_is_owned(row.name, owner);
        if (row.acked + row.hold_s * TABLE_NS_PER_S > at_log.ts &&
            (found.first_needed == 0 || row.position + 1 < found.first_needed))
            found.first_needed = row.position + 1;
    }
    return found;
}

/* ---- operations ------------------------------------------------------------------------------ */

static void take_updates(enum err err)
{
    seen.digest = hash_crc32c(seen.digest + err, bytes_span(&tables.consumer_updates));
    bytes_clear(&tables.consumer_updates);
}

static enum err change(enum entry_kind kind, const struct bytes *body, uint32_t limit,
                       uint32_t writer)
{
    const struct entry entry = {
        .kind = kind, .body = bytes_span(body), .change_count = limit, .writer = {(uint8_t)writer}};
    enum err err = apply_tables_change(&tables, &entry, &at_log);
    take_updates(err);
    return err;
}

static enum err send_report(struct consumer_report report, uint32_t limit)
{
    SCOPED(bytes) body = {0};
    char history[17];
    snprintf(history, sizeof history, "%016" PRIx64, at_log.history);
    report.history = SPAN_TEXT(history);
    report.prefix = SPAN_TEXT("x/");
    consumer_reports_encode(&report, &body);
    return change(ENTRY_CONSUMER, &body, limit, 1 + draw(WRITERS));
}

static struct span draw_name(const char *owner, char name[32])
{
    uint32_t number = draw(NUMBERS);
    snprintf(name, 32, number < 5 ? "%s" : "%s.%u", owner, number);
    return SPAN_TEXT(name);
}

static void report(void)
{
    char name[32];
    const char *owner = owners[draw(COUNT_OF(owners))];
    struct consumer_report body = {.name = draw_name(owner, name), .hold_s = CONSUMER_UNCHANGED};
    struct span limited = SPAN(name, strcspn(name, "."));
    body.position = draw(1000);
    if (at_log.feature_level >= SETTINGS_LEVEL_FLEETS) {
        body.expire_s = draw(4) > 0 ? 3 + draw(2000) : 0;
        body.until_s = draw(8) == 0 ? now_s() + draw(1000) : 0;
        if (draw(8) > 0)
            limited = body.sender = SPAN_TEXT(draw(20) > 0 ? owner : "b");
    }
    if (body.sender.size == 0 && draw(20) == 0)
        body.hold_s = draw(100);
    const struct walk before = walk(limited);
    bool is_denied = !consumers_is_owned(body.name, body.sender);
    bool is_new = !consumer_set_has(set, body.name);
    enum err err = send_report(body, LIMIT);
    CHECK(err == (is_denied ? ERR_DENIED : is_new && before.owned >= LIMIT ? ERR_LIMIT : ERR_NONE));
    seen.limited += err == ERR_LIMIT;
    const struct walk after = walk(limited);
    CHECK(apply_tables_floor(&tables, at_log.ts, 1) == after.first_needed);
    if (!is_denied && !is_new)
        return;
    seen.expired += before.due;
    CHECK(after.due == 0 && after.all == before.all + (err == ERR_NONE));
}

static void remove_name(void)
{
    SCOPED(bytes) body = {0};
    char name[32];
    const struct consumer_report removal = {.name =
                                                draw_name(owners[draw(COUNT_OF(owners))], name)};
    consumer_reports_encode(&removal, &body);
    (void)change(ENTRY_CONSUMER, &body, LIMIT, 0);
    CHECK(!consumer_set_has(set, removal.name));
}

/* The table is full, so a revocation drops earlier ones, whose names can expire again. */
static void revoke_key(void)
{
    SCOPED(bytes) body = {0};
    const struct revocation row = {.writer = {(uint8_t)(1 + draw(WRITERS))}, .until = now_s() + 1};
    revocations_encode_body(&row, &body);
    (void)change(ENTRY_REVOCATION, &body, 0, 0);
    seen.unrevoked += walk(SPAN_TEXT("")).due;
}

static void begin_term(void)
{
    const struct consumer_expiry before = expiry();
    at_log.ts += draw(100) * TABLE_NS_PER_S;
    consumer_expiry_begin_term(&before, at_log.ts, set, &tables.consumer_updates);
    take_updates(ERR_NONE);
}

static void restart(void)
{
    SCOPED(bytes) rows = {0};
    struct consumer_update update;
    uint64_t checksum = set->checksum;
    for (uint32_t slot = 0; slot < set->count; slot++)
        consumer_set_encode_update(set, consumer_set_at(set, slot).name, &rows);
    consumer_set_close(set);
    for (struct span rest = bytes_span(&rows); consumer_set_next_update(&rest, &update);)
        CHECK(consumer_set_apply_update(set, &update) == ERR_NONE);
    CHECK(set->checksum == checksum);
}

static void step(void)
{
    uint32_t kind = draw(1000);
    at_log.ts += draw(2) * TABLE_NS_PER_S / 2;
    if (kind < 1)
        restart();
    else if (kind < 3)
        at_log.history ^= 1;
    else if (kind < 5)
        begin_term();
    else if (kind < 15)
        revoke_key();
    else if (kind < 80)
        remove_name();
    else
        report();
    seen.rows_max = (uint32_t)max_u64(seen.rows_max, set->count);
}

static void begin(uint64_t feature_level)
{
    apply_tables_close(&tables);
    memset(&seen, 0, sizeof seen);
    seed = 1;
    at_log = (struct table_context){.ts = TABLE_NS_PER_S,
                                    .first_id = 1,
                                    .last_id = 1000,
                                    .history = 2,
                                    .feature_level = feature_level};
    for (uint32_t i = 0; i < REVOCATIONS_MAX - 3; i++)
        tables.revocations.at[tables.revocations.count++] = (struct revocation){
            .writer = {0xff, (uint8_t)(i >> 8), (uint8_t)i}, .until = UINT32_MAX};
}

static int tear_down(void **state)
{
    apply_tables_close(&tables);
    return 0;
}

/* The digests are those of the release that introduced level 9. Nodes of different releases must
 * agree, so they can never change. */
TEST(the_results_are_those_of_a_walk_and_of_earlier_releases)
{
    static const struct {
        uint64_t feature_level;
        uint32_t digest;
    } cases[] = {{5, 0xe2630124}, {7, 0x495840ad}, {10, 0x495840ad}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin(cases[i].feature_level);
        for (uint32_t count = 0; count < STEPS; count++)
            step();
        CHECK(seen.digest == cases[i].digest);
        CHECK(seen.limited > 0 && seen.rows_max > 1024);
        CHECK(cases[i].feature_level < 7 || (seen.expired > 100 && seen.unrevoked > 0));
    }
}

static void fill(uint32_t first, uint32_t end)
{
    char name[16];
    for (uint32_t number = first; number < end; number++) {
        snprintf(name, sizeof name, "c%06u", number);
        consumer_set_store(set, &(struct consumer_row){.name = SPAN_TEXT(name)});
    }
}

static enum err add(const char *name)
{
    return send_report(
        (struct consumer_report){.name = SPAN_TEXT(name), .hold_s = CONSUMER_UNCHANGED}, 1);
}

static bool is_rejected_with(const char *name, const char *cause)
{
    struct consumer_row row;
    return consumer_set_find(set, SPAN_TEXT(name), &row) && span_is(row.failure, cause);
}

TEST(the_limit_of_the_cluster_rises_at_level_10_and_does_not_count_rejections)
{
    begin(SETTINGS_LEVEL_MANY_CONSUMERS - 1);
    fill(0, CONSUMER_SET_SMALL_MAX - 1);
    CHECK(add("a") == ERR_NONE && add("b") == ERR_LIMIT);
    CHECK(is_rejected_with("b@b", "the cluster has reached its limit of 10000 consumers"));
    at_log.feature_level++;
    CHECK(add("d") == ERR_NONE);
    fill(CONSUMER_SET_SMALL_MAX, CONSUMER_SET_MAX - 2);
    CHECK(add("e") == ERR_NONE && add("f") == ERR_LIMIT);
    CHECK(is_rejected_with("f@f", "the cluster has reached its limit of 500000 consumers"));
}

TEST(a_sweep_can_empty_the_set)
{
    const struct consumer_report body = {.hold_s = CONSUMER_UNCHANGED, .expire_s = 3};
    begin(SETTINGS_LEVEL_MANY_CONSUMERS);
    for (uint32_t number = 0; number < 3000; number++) {
        char name[16];
        struct consumer_report named = body;
        snprintf(name, sizeof name, "c%u", number);
        named.name = SPAN_TEXT(name);
        CHECK(send_report(named, 1) == ERR_NONE);
    }
    at_log.ts += 3 * TABLE_NS_PER_S;
    CHECK(add("a") == ERR_NONE && set->count == 1 && set->block_count == 1);
}

static uint32_t signs_of_life;

static void count_sign_of_life(void)
{
    signs_of_life++;
}

/* Consensus gives up on a storage that is silent for a second, and the next term repeats the work.
 */
TEST(a_thread_that_extends_or_removes_every_name_shows_that_it_is_alive)
{
    enum { COUNT = 10000, ROWS_PER_SIGN = 512 };
    begin(SETTINGS_LEVEL_MANY_CONSUMERS);
    for (uint32_t number = 0; number < COUNT; number++) {
        char name[16];
        snprintf(name, sizeof name, "c%u", number);
        const struct consumer_row row = {
            .name = SPAN_TEXT(name), .expire_s = 3, .report_history = at_log.history};
        consumer_set_store(set, &row);
    }
    set->show_alive = count_sign_of_life;
    const struct consumer_expiry before = expiry();
    at_log.ts += 100 * TABLE_NS_PER_S;
    consumer_expiry_begin_term(&before, at_log.ts, set, &tables.consumer_updates);
    CHECK(set->count == COUNT && signs_of_life > COUNT / ROWS_PER_SIGN);
    signs_of_life = 0;
    at_log.ts += 100 * TABLE_NS_PER_S;
    CHECK(add("a") == ERR_NONE && set->count == 1 && signs_of_life > COUNT / ROWS_PER_SIGN);
}

TEST_MAIN_FIXTURE(NULL, tear_down)
