#include "outbox/tables/source_rule.h"

#include "tests/kit/test.h"

#include <stdio.h>

enum { OLD = 1, PRESENT = 2, CASES = 4 * 3 * 3 * 3 * 256 };

struct situation {
    struct table_source source;
    struct source_facts facts;
};

static uint32_t take(uint32_t *number, uint32_t count)
{
    uint32_t digit = *number % count;
    *number /= count;
    return digit;
}

/* The numbers below CASES give every combination of a key and the facts. */
static struct situation situation_of(uint32_t number)
{
    static const char *const runs[] = {"", "own", "other", TABLE_SOURCE_DISPUTED};
    struct situation it = {
        .facts.own = {.history = PRESENT, .run = "own", .database = "db", .tags = "shop/*"}};
    struct source_facts *facts = &it.facts;
    bool *flags[] = {&facts->is_new_run, &facts->is_superseded, &facts->is_broken,
                     &facts->backfills,  &facts->was_compared,  &facts->is_served,
                     &facts->was_seen,   &facts->has_written};
    it.source = facts->own;
    snprintf(it.source.run, sizeof it.source.run, "%s", runs[take(&number, COUNT_OF(runs))]);
    it.source.history = take(&number, 3);
    it.source.need = (enum table_need)take(&number, 3);
    facts->survived_from = take(&number, 3);
    for (size_t i = 0; i < COUNT_OF(flags); i++)
        *flags[i] = take(&number, 2);
    if (it.source.run[0] == '\0')
        it.source = (struct table_source){0};
    return it;
}

static bool names(const struct table_source *source, const char *run)
{
    return strcmp(source->run, run) == 0;
}

TEST(a_look_completes_a_restored_table_only_if_no_put_was_lost)
{
    for (uint32_t number = 0; number < CASES; number++) {
        struct situation it = situation_of(number);
        struct table_source before = it.source;
        (void)source_rule_look(&it.source, &it.facts);
        if (before.run[0] != '\0' && before.history != PRESENT && it.source.history == PRESENT)
            CHECK(names(&before, "own") && !it.facts.is_superseded && before.history == OLD &&
                  it.facts.survived_from == OLD);
    }
}

TEST(only_a_new_run_without_a_successor_takes_the_key_of_another)
{
    for (uint32_t number = 0; number < CASES; number++) {
        struct situation it = situation_of(number);
        struct table_source before = it.source;
        (void)source_rule_look(&it.source, &it.facts);
        if (!names(&before, "own") && names(&it.source, "own"))
            CHECK(!it.facts.is_superseded && (it.facts.is_new_run || names(&before, "")));
    }
}

TEST(looks_come_to_rest)
{
    for (uint32_t number = 0; number < CASES; number++) {
        struct situation it = situation_of(number);
        enum source_step step = SOURCE_WRITE;
        for (int look = 0; look < 3; look++) {
            step = source_rule_look(&it.source, &it.facts);
            it.facts.is_superseded |= step == SOURCE_YIELD;
            it.facts.is_trusted = true;
            it.facts.is_new_run = false;
        }
        CHECK_NUMBER(step, SOURCE_KEEP);
    }
}

TEST(a_repair_completes_a_table_only_if_it_is_done_for_the_named_run_or_a_person)
{
    static const struct repair_plan plan = {.mode = REPAIR_ALL};
    for (uint32_t number = 0; number < 6 * CASES; number++) {
        uint32_t rest = number;
        bool takes_over = take(&rest, 2);
        enum repair_step step = (enum repair_step)take(&rest, REPAIR_STEP_REFUSED + 1);
        struct situation it = situation_of(rest);
        bool was_complete = it.source.history == PRESENT;
        bool may = takes_over || (names(&it.source, "own") && !it.facts.is_superseded);
        (void)source_rule_conclude(&it.source, &it.facts, &plan, step, takes_over);
        CHECK((it.source.history == PRESENT) ==
              (was_complete || (may && step == REPAIR_STEP_DONE)));
    }
}

TEST_MAIN()
