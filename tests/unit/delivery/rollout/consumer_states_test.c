/* consumer_states_test.c - how each kind of report counts in a rollout. */
#include "delivery/rollout/consumer_states.h"

#include "common/clock.h"
#include "protocol/tables/relay_reports.h"
#include "tests/kit/test.h"

#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

static const uint64_t MINUTE = 60000000000;

/* The handle connects at its first request, and counting makes none. */
static struct rollout count(struct consumer_states states, struct ca_consumer_page page,
                            const char *patterns)
{
    struct ca *ca;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char endpoint[32];
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(fd, (void *)&address, sizeof address) == 0);
    CHECK(getsockname(fd, (void *)&address, &(socklen_t){sizeof address}) == 0);
    snprintf(endpoint, sizeof endpoint, "127.0.0.1:%d", ntohs(address.sin_port));
    CHECK(ca_open((const char *const[]){endpoint}, 1, NULL, &ca) == CA_OK);
    states.list.all = page;
    consumer_states_ignore(&states, ca, patterns, NULL, NULL);
    const struct rollout rollout = states.rollout;
    states.list.all.at = NULL;
    consumer_states_close(&states);
    ca_close(ca);
    close(fd);
    return rollout;
}

static struct rollout count_one(struct consumer_states states, struct ca_consumer_info info)
{
    return count(states, (struct ca_consumer_page){.at = &info, .count = 1}, NULL);
}

TEST(only_a_finished_state_that_includes_the_change_counts)
{
    static const struct {
        struct ca_consumer_info info;
        enum rollout_state state;
    } cases[] = {
        {{.state = CA_CONSUMER_HAS}, ROLLOUT_HAS},
        {{.state = CA_CONSUMER_HAS, .failure = "of a later change"}, ROLLOUT_HAS},
        {{.state = CA_CONSUMER_HAS, .is_rejected = true}, ROLLOUT_HAS},
        {{.state = CA_CONSUMER_HAS, .is_starting = true}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_HAS, .is_incomplete = true}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_HAS, .flags = CA_REPORT_REVERTING}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_HAS, .flags = CA_REPORT_REGRESSED}, ROLLOUT_FAILED},
        {{.state = CA_CONSUMER_BEHIND, .flags = CA_REPORT_REGRESSED}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_BEHIND, .position = 7}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_UNKNOWN, .position = 7}, ROLLOUT_BEHIND},
        {{.state = CA_CONSUMER_FAILED}, ROLLOUT_FAILED},
        {{.state = CA_CONSUMER_FAILED, .is_rejected = true}, ROLLOUT_BEHIND},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        if (count_one((struct consumer_states){.change = 1}, cases[i].info)
                .counts[cases[i].state] != 1)
            fail_msg("case %zu", i);
}

TEST(a_consumer_counts_if_its_prefix_is_above_or_below_that_of_the_rollout)
{
    static const struct {
        const char *prefix;
        uint64_t total;
    } cases[] = {{NULL, 1},
                 {"", 1},
                 {"web/", 1},
                 {"web/eu/", 1},
                 {"web/eu/a/", 1},
                 {"web/us/", 0},
                 {"db/", 0},
                 {".release/web/eu//plan", 0},
                 {RELAY_REPORTS_PREFIX "shop", 0}};
    const struct consumer_states states = {.change = 1, .prefix = "web/eu/"};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct ca_consumer_info info = {.prefix = cases[i].prefix};
        CHECK_NUMBER(count_one(states, info).counts[ROLLOUT_BEHIND], cases[i].total);
    }
}

TEST(each_pattern_needs_a_consumer_that_counts)
{
    struct ca_consumer_info rows[] = {{.name = "a.1", .prefix = "web/", .state = CA_CONSUMER_HAS},
                                      {.name = "b.1", .prefix = "web/", .state = CA_CONSUMER_HAS},
                                      {.name = "c.1", .prefix = "db/", .state = CA_CONSUMER_HAS}};
    static const char *const patterns[] = {"a.*,b.*", "x.*,a.*,b.*", "a.*,b.*,x.*", "a.*,c.*"};
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        const struct rollout rollout =
            count((struct consumer_states){.change = 1, .prefix = "web/"},
                  (struct ca_consumer_page){.at = rows, .count = COUNT_OF(rows)}, patterns[i]);
        CHECK_NUMBER(rollout_result(&rollout), i == 0 ? ROLLOUT_COMPLETE : ROLLOUT_NO_CONSUMERS);
    }
}

/* The time of the page is ahead of the clock, so the clock does not matter. */
TEST(seen_within_does_not_exclude_a_follower_that_may_have_deferred_its_position)
{
    const uint64_t now = clock_wall_ns(NULL) + 600 * MINUTE;
    const struct consumer_states states = {.change = 1, .rollout.seen_within_s = 60};
    for (int reason = 0; reason < 4; reason++)
        for (uint64_t minutes = 5; minutes <= 6; minutes++) {
            struct ca_consumer_info info = {.acked = now - minutes * MINUTE,
                                            .is_incomplete = reason == 1};
            const struct ca_consumer_page page = {.at = &info,
                                                  .count = 1,
                                                  .now = now,
                                                  .may_defer = reason == 2,
                                                  .is_settling = reason == 3};
            CHECK_NUMBER(count(states, page, NULL).ignored, reason == 0 || minutes == 6);
        }
}

TEST_MAIN()
