/* doctor_positions_test.c - each consumer that needs attention is named once, and no other. */
#include "doctor/doctor_positions.h"

#include "tests/kit/test.h"

#include <stdio.h>

enum { COUNT = 300 };

static char names[COUNT][24];
static struct ca_consumer_info consumers[COUNT];
static struct doctor_findings findings;

static uint32_t count_mentions(const char *text)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < findings.count; i++)
        count += strstr(findings.at[i].text, text) != NULL;
    return count;
}

/* Of every three consumers, the second has an old position, and the third an incomplete copy. */
static struct ca_consumer_page page_of(uint32_t count)
{
    findings = (struct doctor_findings){0};
    for (uint32_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "consumer-%03u", i);
        consumers[i] = (struct ca_consumer_info){
            .name = names[i], .is_before_fork = i % 3 == 1, .is_incomplete = i % 3 == 2};
    }
    return (struct ca_consumer_page){.at = consumers, .count = count};
}

TEST(each_old_position_is_named_once)
{
    for (uint32_t count = 0; count <= COUNT; count++) {
        const struct ca_consumer_page page = page_of(count);
        doctor_name_old_positions(&page, doctor_judge_old_positions(&page, &findings), &findings);
        for (uint32_t i = 0; i < count; i++)
            CHECK_NUMBER(count_mentions(names[i]), consumers[i].is_before_fork);
        CHECK(findings.worst == (count > 1 ? DOCTOR_WARN : DOCTOR_OK));
        CHECK_NUMBER(count_mentions("including"), findings.count > 1);
    }
}

TEST(incomplete_copies_are_counted_and_the_first_are_named)
{
    struct ca_consumer_page page = page_of(2);
    doctor_judge_incomplete(&page, &findings);
    CHECK_NUMBER(findings.count, 0);
    page = page_of(3);
    doctor_judge_incomplete(&page, &findings);
    CHECK(findings.worst == DOCTOR_WARN &&
          count_mentions("1 with an incomplete copy: consumer-002"));
    page = page_of(COUNT);
    doctor_judge_incomplete(&page, &findings);
    CHECK(count_mentions("100 with an incomplete copy, including: consumer-002, consumer-005"));
}

TEST(only_a_follower_that_would_resume_before_the_log_is_trimmed)
{
    const struct ca_consumer_page page = {.first_id = 5};
    CHECK(doctor_is_trimmed(&page, &(struct ca_consumer_info){.position = 3}));
    CHECK(!doctor_is_trimmed(&page, &(struct ca_consumer_info){.position = 4}));
    CHECK(!doctor_is_trimmed(&page, &(struct ca_consumer_info){.position = 3, .prefix = ""}));
    CHECK(!doctor_is_trimmed(&page, &(struct ca_consumer_info){.is_incomplete = true}));
}

TEST_MAIN()
