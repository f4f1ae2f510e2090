/* presence_test.c - which watchers a node remembers, and how it lists them. */
#include "api/core/presence.h"

#include "tests/kit/test.h"

#include <stdio.h>

static struct presence presence;
static struct presence_page page;

static void begin(void)
{
    presence_close(&presence);
    presence_open(&presence, (const uint8_t[HASH_KEY_SIZE]){1}, 0);
}

static void hear(const char *sender, uint32_t number, uint64_t process, uint64_t limit,
                 uint64_t now_ms)
{
    char name[64];
    snprintf(name, sizeof name, "%s.%06u", sender, number);
    const struct presence_heartbeat heartbeat = {SPAN_TEXT(name), SPAN_TEXT(sender), process,
                                                 SPAN_TEXT(sender), limit};
    presence_hear(&presence, &heartbeat, now_ms);
}

static uint32_t list(struct presence_query query)
{
    bytes_close(&page.rows);
    page = (struct presence_page){0};
    presence_list(&presence, &query, 100000, &page);
    return page.count;
}

static uint32_t count(const char *pattern)
{
    return list((struct presence_query){.pattern = SPAN_TEXT(pattern)});
}

TEST(a_sender_replaces_only_its_own_silent_names)
{
    begin();
    hear("a", 0, 1, 1, 0);
    for (uint32_t number = 0; number < 9; number++)
        hear("b", number, 1, 1, 0);
    CHECK(count("b.*") == 2);
    hear("b", 0, 1, 1, PRESENCE_SILENT_MS);
    hear("b", 7, 1, 1, PRESENCE_SILENT_MS);
    hear("b", 8, 1, 1, PRESENCE_SILENT_MS);
    CHECK(count("*0") == 2 && count("b*7") == 1 && count("") == 3);
    CHECK(presence.since_ms == 0);
}

TEST(a_page_has_all_of_the_last_processes_of_a_name)
{
    begin();
    for (uint64_t process = 0; process < 20; process++)
        hear("a", 0, process / 2, 9, process);
    hear("a", 1, 1, 9, 20);
    CHECK(list((struct presence_query){.limit = 1}) == PRESENCE_PROCESSES_MAX && !page.at_end);
    CHECK(list((struct presence_query){.after = SPAN_TEXT("a.000000")}) == 1 && page.at_end);
}

TEST(a_full_table_keeps_running_watchers_and_is_searched_in_steps)
{
    const struct key_prefixes readable = {.list = {.at = {SPAN_TEXT("z")}, .count = 1}};
    struct presence_query query = {.owner = SPAN_TEXT("tenant"), .readable = &readable};
    begin();
    presence.names_max = 80000;
    hear("z", 0, 1, 1, 0);
    for (uint32_t i = 1; i < presence.names_max; i++)
        hear((const char[]){(char)('a' + i % 8), 0}, i * 7919 % 1000000, 1, CONSUMER_SET_MAX, 0);
    hear("y", 0, 1, 1, 5);
    CHECK(count("y*") == 0 && presence.since_ms == 5);
    uint32_t pages = 1;
    for (; list(query) == 0; pages++) {
        CHECK(page.resume.size > 0);
        query.resume = page.resume;
    }
    CHECK(page.count == 1 && page.at_end);
    CHECK(pages == presence.names_max / PRESENCE_PAGE_STEPS_MAX + 1);
    hear("y", 0, 1, 1, PRESENCE_SILENT_MS);
    CHECK(count("y*") == 1 && presence.names.count == presence.names_max);
}

TEST(a_large_table_grows_only_while_its_names_are_in_use)
{
    begin();
    for (uint32_t number = 0; number < PRESENCE_NAMES_KEPT; number++)
        hear("a", number, 1, CONSUMER_SET_MAX, 0);
    hear("b", 0, 1, CONSUMER_SET_MAX, PRESENCE_FORGET_MS - 1);
    CHECK(presence.names.count == PRESENCE_NAMES_KEPT + 1);
    hear("b", 1, 1, CONSUMER_SET_MAX, PRESENCE_FORGET_MS);
    CHECK(presence.names.count == PRESENCE_NAMES_KEPT + 1 && count("a.000000") == 0);
}

TEST(a_node_that_was_paused_has_not_been_listening)
{
    begin();
    presence_tick(&presence, 1000);
    CHECK(presence.since_ms == 0);
    presence_tick(&presence, 60000);
    CHECK(presence.since_ms == 60000);
}

TEST_MAIN()
