/* expiry_test.c - a key is due by log time and by the monotonic clock. */
#include "protocol/log/conditions.h"
#include "protocol/wire.h"
#include "storage/apply/expiry.h"
#include "tests/kit/test.h"

#define SECOND UINT64_C(1000000000)

static struct applied_times times;

static bool is_due(uint64_t id, uint64_t ttl_s, uint64_t log_s, uint64_t now_ms,
                   uint64_t leading_ms)
{
    const struct expiry expiry = {.due_ts = ttl_s * SECOND, .id = id, .ttl_s = ttl_s};
    return expiry_is_due(&expiry,
                         &(struct expiry_clocks){log_s * SECOND, now_ms, leading_ms, &times});
}

TEST(each_clock_can_delay_an_expiry)
{
    times = (struct applied_times){0};
    applied_times_add(&times, 1000, 7);
    CHECK(is_due(7, 10, 10, 11000 + EXPIRY_STEP_MS, 10000));
    CHECK(!is_due(7, 10, 9, 99000, 99000));
    CHECK(!is_due(7, 10, 99, 10999, 99000));
    CHECK(!is_due(7, 10, 99, 99000, 9999));
    CHECK(!is_due(8, 10, 99, 99000, 99000));
}

TEST(a_long_ttl_waits_30_seconds_for_the_monotonic_clock)
{
    times = (struct applied_times){0};
    applied_times_add(&times, 0, 1);
    CHECK(!is_due(1, 3600, 3600, 29999, 99000));
    CHECK(is_due(1, 3600, 3600, 30000 + EXPIRY_STEP_MS, 30000));
}

TEST(a_new_leader_restarts_the_whole_time_of_a_consul_session)
{
    const struct expiry_clocks early = {.leading_ms = 119999}, late = {.leading_ms = 120000};
    CHECK(expiry_is_restarted(SPAN_TEXT("_consul/alive/x"), 120, &early));
    CHECK(!expiry_is_restarted(SPAN_TEXT("_consul/alive/x"), 120, &late));
    CHECK(!expiry_is_restarted(SPAN_TEXT("_consul/delay/x"), 120, &early));
}

TEST(no_change_counts_as_older_than_it_is_when_the_ring_wraps)
{
    times = (struct applied_times){0};
    for (uint64_t id = 1; id <= 10000; id++)
        applied_times_add(&times, 7 * id, id);
    for (uint64_t id = 1; id <= 10000; id++) {
        uint64_t age_ms = 70000 - 7 * id;
        bool due = is_due(id, 30, 99, 70000, 99000);
        CHECK(age_ms >= 30000 || !due);
        CHECK(age_ms < 30000 + EXPIRY_STEP_MS || due);
    }
}

TEST(a_body_has_one_condition_for_each_deletion)
{
    SCOPED(expiry_batch) batch = {0};
    struct change change = {.has_key = true, .key = SPAN_TEXT("k"), .data = SPAN_TEXT("value")};
    struct change_limits limits = change_limits_default;
    struct wire_value body;
    uint32_t deletions, conditions, total = 0;
    const char *detail;
    limits.conditional = true;
    change.tags.at[change.tags.count++] = SPAN_TEXT("tag");
    for (uint64_t id = 1; id <= CONDITIONS_ANY_LEVEL_MAX + 1; id++)
        expiry_batch_add(&batch, &change, id);
    expiry_batch_finish(&batch);
    for (struct span rest = bytes_span(&batch.bodies); wire_next(&rest, &body);) {
        CHECK(change_body_read(body.bytes, CHANGE_PUT, &limits, &deletions, &change) == ERR_NONE);
        CHECK(change.removes && change.data.size == 0 && span_is(change.tags.at[0], "tag"));
        struct span expect = change_body_terms(body.bytes).expect;
        CHECK(conditions_check(expect, CHANGE_LEVEL_KEYS, &conditions, &detail) == ERR_NONE);
        CHECK(conditions == deletions);
        total += deletions;
    }
    CHECK(total == CONDITIONS_ANY_LEVEL_MAX + 1);
}

TEST_MAIN()
