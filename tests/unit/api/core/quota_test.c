/* quota: what comes in under a bound, what waits and for how long; by tag and by path, each rule
 * for itself, a put as a whole. */
#include "api/core/quota.h"

#include "tests/kit/test.h"

#include <stdio.h>

#define SAME RULE_UNCHANGED

static struct bytes body;
static struct entry entry;
static const struct clients nobody;

/* A put of `count` changes with the tags; its bytes beside those of an empty put. */
static const struct entry *put_of(uint32_t count, const char *tag, const char *other,
                                  uint32_t data_size)
{
    static uint8_t data[8192];
    bytes_clear(&body);
    change_body_begin(&body, count);
    for (uint32_t i = 0; i < count; i++) {
        struct change change = {.data = SPAN(data, data_size)};
        change.tags.at[change.tags.count++] = SPAN_TEXT(tag);
        if (other != NULL)
            change.tags.at[change.tags.count++] = SPAN_TEXT(other);
        change_body_add(&body, &change);
    }
    entry = (struct entry){.body = bytes_span(&body)};
    return &entry;
}

static void add_rule(struct rules *rules, const char *tag, uint64_t changes_s, uint64_t bytes_s)
{
    SCOPED(bytes) wish = {0};
    rules_encode_body(SPAN_TEXT(tag), 1, changes_s, bytes_s, &wish);
    CHECK(table_apply(&rules_table, rules, bytes_span(&wish), &(struct table_context){0}) ==
          ERR_NONE);
}

static uint64_t wait_ms;
static const struct quota_guest *sender; /* for admit and admit_again */

static bool admit(struct quota *quota, uint32_t count, const char *tag, uint64_t now_ms)
{
    return quota_admit(quota, sender, put_of(count, tag, NULL, 10), false, now_ms, &wait_ms);
}

/* As one that has waited. */
static bool admit_again(struct quota *quota, uint32_t count, const char *tag, uint64_t now_ms)
{
    return quota_admit(quota, sender, put_of(count, tag, NULL, 10), true, now_ms, &wait_ms);
}

/* How many puts of one change come in, tried every millisecond. */
static uint32_t come_in(struct quota *quota, const char *tag, uint64_t from_ms, uint64_t to_ms)
{
    uint32_t count = 0;
    for (uint64_t now_ms = from_ms; now_ms < to_ms; now_ms++)
        while (admit_again(quota, 1, tag, now_ms))
            count++;
    return count;
}

TEST(without_a_bound_everything_comes_in)
{
    struct quota quota = {0};
    struct rules rules = {0};
    CHECK(quota_admit(&quota, NULL, put_of(1000, "a", NULL, 1), false, 1, &wait_ms));
    add_rule(&rules, "a", 0, 0); /* kept for a second, and nothing else */
    quota_update(&quota, &rules, &nobody, 1);
    CHECK(!quota.bounded &&
          quota_admit(&quota, NULL, put_of(1000, "a", NULL, 1), false, 1, &wait_ms));
}

TEST(so_many_changes_come_in_a_second_and_no_more)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 100, 0);
    quota_update(&quota, &rules, &nobody, 5000);
    CHECK(come_in(&quota, "a", 5000, 5001) == 100); /* at once */
    CHECK(strstr(quota.detail, "tag a:") != NULL && strstr(quota.detail, "100 changes") != NULL);
    CHECK(wait_ms == QUOTA_WAIT_MIN_MS);
    CHECK(come_in(&quota, "a", 5001, 6001) == 100);
    uint32_t later = come_in(&quota, "a", 9000, 14000);
    CHECK(later >= 599 && later <= 601); /* a full bucket, and five seconds */
}

TEST(bytes_are_counted_as_they_were_sent)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 0, 10000);
    quota_update(&quota, &rules, &nobody, 1000);
    size_t size = put_of(1, "a", NULL, 2000)->body.size;
    uint32_t count = 0;
    while (quota_admit(&quota, NULL, put_of(1, "a", NULL, 2000), false, 1000, &wait_ms))
        count++;
    CHECK(count == 5 && size > 2000); /* the fifth found something left */
    CHECK(strstr(quota.detail, "10000 bytes") != NULL);
}

/* It could never come in otherwise; the next one pays for it. */
TEST(a_put_that_is_larger_than_a_second_comes_in_whole)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 10, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(admit(&quota, 40, "a", 1000));
    CHECK(!admit(&quota, 1, "a", 1000));
    CHECK(wait_ms == 3001); /* thirty too many */
    CHECK(!admit_again(&quota, 1, "a", 4000) && admit_again(&quota, 1, "a", 4001));
    CHECK(admit_again(&quota, 1000, "a", 6000) && !admit(&quota, 1, "a", 6000));
    CHECK(wait_ms == QUOTA_WAIT_MAX_MS);
}

/* Sixty that were refused at once come back one by one, and each finds what it needs. */
TEST(who_waits_has_a_turn_of_its_own)
{
    struct quota quota = {0};
    struct rules rules = {0};
    uint64_t turn_ms[60], last_ms = 0;
    add_rule(&rules, "a", 100, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "a", 1000, 1001) == 100); /* one was refused, and has the first turn */
    for (uint32_t i = 0; i < COUNT_OF(turn_ms); i++) {
        CHECK(!admit(&quota, 1, "a", 1000));
        turn_ms[i] = 1000 + wait_ms;
        CHECK(wait_ms == (i < 4 ? QUOTA_WAIT_MIN_MS : 10 * i + 11));
    }
    CHECK(!admit(&quota, 1, "a", 1050));      /* who comes new does not pass them by */
    CHECK(admit_again(&quota, 1, "a", 1050)); /* the first */
    for (uint32_t i = 0; i < COUNT_OF(turn_ms); i++) {
        CHECK(turn_ms[i] >= last_ms && admit_again(&quota, 1, "a", turn_ms[i]));
        last_ms = turn_ms[i];
    }
    CHECK(!admit_again(&quota, 1, "a", last_ms)); /* and nothing is left for another one */
}

TEST(who_was_told_a_turn_and_does_not_come_holds_nobody_up)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 10, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "a", 1000, 1001) == 10);
    for (uint32_t i = 0; i < 10000; i++)
        CHECK(!admit(&quota, 1, "a", 1000) && wait_ms <= QUOTA_WAIT_MAX_MS);
    CHECK(wait_ms == QUOTA_WAIT_MAX_MS);
    CHECK(!admit(&quota, 1, "a", 1900) &&
          admit(&quota, 1, "a", 2001)); /* a second's worth lay idle */
}

/* As 64 threads that each wait for their put do, with a library that gives up after half a minute:
 * all get in, in turn, as long as the turn comes before that. */
TEST(nobody_waits_in_vain_while_others_pass)
{
    struct quota quota = {0};
    struct rules rules = {0};
    struct {
        uint64_t since_ms, due_ms;
        bool again;
    } writers[64] = {0};
    uint32_t done = 0;
    add_rule(&rules, "a", 3, 0);
    quota_update(&quota, &rules, &nobody, 0);
    for (uint64_t now_ms = 0; now_ms < 300000; now_ms++)
        for (size_t i = 0; i < COUNT_OF(writers); i++) {
            if (writers[i].due_ms > now_ms)
                continue;
            CHECK(now_ms - writers[i].since_ms < 30000);
            bool in = quota_admit(&quota, NULL, put_of(1, "a", NULL, 10), writers[i].again, now_ms,
                                  &wait_ms);
            done += in;
            writers[i].since_ms = in ? now_ms : writers[i].since_ms;
            writers[i].due_ms = in ? now_ms + 1 : now_ms + wait_ms;
            writers[i].again = !in;
        }
    CHECK(done >= 3 * 298 && done <= 3 * 301);
}

TEST(what_did_not_come_in_is_given_back)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 100, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(admit(&quota, 500, "a", 1000));
    quota_refund(&quota, NULL, put_of(500, "a", NULL, 10));
    CHECK(come_in(&quota, "a", 1000, 1001) == 100);
    for (uint32_t i = 0; i < 10; i++)
        quota_refund(&quota, NULL,
                     put_of(500, "a", NULL, 10)); /* never more than a second's worth */
    CHECK(come_in(&quota, "a", 1000, 1001) == 100);
}

TEST(a_put_that_was_let_in_may_come_once_more)
{
    struct quota quota = {0};
    CHECK(!quota_is_resend(&quota, 0) && !quota_is_resend(&quota, 77));
    quota_remember(&quota, 77);
    quota_remember(&quota, 78);
    CHECK(quota_is_resend(&quota, 77) && !quota_is_resend(&quota, 77) &&
          quota_is_resend(&quota, 78));
    quota_remember(&quota, 5);
    quota_remember(&quota, 5 + QUOTA_REMEMBERED);
    CHECK(!quota_is_resend(&quota, 5) && quota_is_resend(&quota, 5 + QUOTA_REMEMBERED));
}

TEST(each_rule_counts_for_itself)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "coke/*", 10, 0);
    add_rule(&rules, "pepsi/*", 20, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "coke/a", 1000, 1001) == 10);
    CHECK(!admit(&quota, 1, "coke/b/c", 1000)); /* all below the path are one */
    for (uint32_t i = 0; i < 1000; i++)
        CHECK(admit(&quota, 1, "coke", 1000) && admit(&quota, 1, "fanta/a", 1000));
    CHECK(!quota_admit(&quota, NULL, put_of(1, "pepsi/a", "coke/x", 1), false, 1000, &wait_ms));
    CHECK(come_in(&quota, "pepsi/a", 1000, 1001) == 20); /* what was refused took nothing */
}

/* Both bounds of one rule, and both of two that concern a put. */
TEST(the_tightest_bound_decides)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a/*", 1000, 0);
    add_rule(&rules, "a/b", 5, 1000000);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "a/b", 1000, 1001) == 5);
    CHECK(strstr(quota.detail, "a/b") != NULL);
    CHECK(come_in(&quota, "a/c", 1000, 1001) == 995);
}

TEST(only_other_rules_fill_the_buckets)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "a", 10, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "a", 1000, 1001) == 10);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(!admit(&quota, 1, "a", 1000));
    add_rule(&rules, "a", 15, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(come_in(&quota, "a", 1000, 1001) == 15);
    add_rule(&rules, "a", 0, 0);
    quota_update(&quota, &rules, &nobody, 1000);
    CHECK(!quota.bounded && admit(&quota, 1, "a", 1000));
}

/* Two clients, by the first half of their keys, beside a rule. */
TEST(a_client_is_bounded_whatever_its_tags_are)
{
    struct quota quota = {0};
    struct rules rules = {0};
    struct clients clients = {.at = {{"a", {1}, 10, 0, 0}, {"b", {2}, 0, 0, 0}}, .count = 2};
    const uint8_t a[sizeof entry.writer] = {1}, b[sizeof entry.writer] = {2};
    uint32_t count = 0;
    quota_update(&quota, &rules, &clients, 1000);
    for (put_of(1, "x", NULL, 10); count < 100; count++) {
        memcpy(entry.writer, a, sizeof a);
        if (!quota_admit(&quota, NULL, &entry, false, 1000, &wait_ms))
            break;
    }
    CHECK(count == 10 && strstr(quota.detail, "client a:") && strstr(quota.detail, "10 changes"));
    CHECK(!quota_admit(&quota, NULL, &entry, true, 1000, &wait_ms));
    quota_refund(&quota, NULL, &entry);
    CHECK(quota_admit(&quota, NULL, &entry, true, 1000, &wait_ms));
    memcpy(entry.writer, b, sizeof b);
    for (uint32_t i = 0; i < 100; i++)
        CHECK(quota_admit(&quota, NULL, &entry, false, 1000, &wait_ms)); /* its neighbour */
    CHECK(admit(&quota, 100, "x", 1000)); /* who came without a key */
    add_rule(&rules, "x", 5, 0);
    quota_update(&quota, &rules, &clients, 1000);
    put_of(5, "x", NULL, 10);
    memcpy(entry.writer, a, sizeof a);
    CHECK(quota_admit(&quota, NULL, &entry, false, 1000, &wait_ms)); /* both bounds were asked */
    CHECK(!quota_admit(&quota, NULL, &entry, true, 1000, &wait_ms) &&
          strstr(quota.detail, "tag x"));
    put_of(6, "y", NULL, 10);
    memcpy(entry.writer, a, sizeof a);
    CHECK(quota_admit(&quota, NULL, &entry, true, 1000, &wait_ms));
    CHECK(!quota_admit(&quota, NULL, &entry, true, 1000, &wait_ms) &&
          strstr(quota.detail, "client a"));
}

/* The largest bounds, the smallest, and a clock that stands for a year. */
TEST(no_number_is_too_large)
{
    struct quota quota = {0};
    struct rules rules = {0};
    add_rule(&rules, "large", RULE_RATE_MAX, RULE_RATE_MAX);
    add_rule(&rules, "small", 1, 1);
    quota_update(&quota, &rules, &nobody, 1000);
    for (uint64_t now_ms = 1000; now_ms < UINT64_C(1) << 62; now_ms *= 3) {
        CHECK(admit(&quota, 1024, "large", now_ms));
        CHECK(admit(&quota, 1, "small", now_ms) || now_ms < 100000);
    }
}

TEST(a_certificate_has_rates_of_its_own)
{
    struct quota quota = {0};
    struct quota_bucket buckets[2] = {0};
    struct quota_guest guest = {SPAN("billing", 7), 10, 0, &buckets[0]};
    sender = &guest;
    CHECK(come_in(&quota, "a", 5000, 6000) >= 10 && come_in(&quota, "a", 6000, 8000) <= 21);
    CHECK(!admit(&quota, 1, "a", 8000) || !admit(&quota, 1, "a", 8000));
    CHECK(strstr(quota.detail, "client billing") != NULL && wait_ms > 0);
    guest.bucket = &buckets[1]; /* of somebody else */
    CHECK(admit(&quota, 1, "a", 8000));
    sender = NULL;
    for (uint32_t i = 0; i < 100; i++)
        CHECK(admit(&quota, 1, "a", 8000));
}

TEST(what_a_certificate_did_not_write_is_given_back)
{
    struct quota quota = {0};
    struct quota_bucket bucket = {0};
    struct quota_guest guest = {SPAN("billing", 7), 10, 0, &bucket};
    sender = &guest;
    CHECK(admit(&quota, 50, "a", 5000) && !admit(&quota, 1, "a", 5001));
    quota_refund(&quota, &guest, put_of(50, "a", NULL, 10));
    CHECK(admit_again(&quota, 10, "a", 5001));
    sender = NULL;
}

TEST(a_prefix_counts_a_deletion_once_although_it_inherits_tags)
{
    struct quota quota = {0};
    struct rules rules = {0};
    SCOPED(bytes) rule = {0}, deletion = {0};
    rules_encode_prefix_body(SPAN_TEXT("a/"), 2, RULE_UNCHANGED, &rule);
    CHECK(table_apply(&rules_table, &rules, bytes_span(&rule),
                      &(struct table_context){.feature_level = 4}) == ERR_NONE);
    quota_update(&quota, &rules, &nobody, 1);
    change_body_begin(&deletion, 1);
    change_body_add(&deletion,
                    &(struct change){.has_key = true, .key = SPAN_TEXT("a/b"), .removes = true});
    const struct entry put = {.body = bytes_span(&deletion)};
    for (int i = 0; i < 2; i++) {
        CHECK(quota_admit(&quota, NULL, &put, false, 1, &wait_ms));
        CHECK(quota_admit_inherited(&quota, put.body, false, 1, &wait_ms));
    }
    quota_refund_inherited(&quota, put.body);
    CHECK(!quota_admit(&quota, NULL, &put, false, 1, &wait_ms));
    CHECK(strstr(quota.detail, "the rule of prefix a/:") != NULL && admit(&quota, 1, "a/", 1));
}

TEST_MAIN()
