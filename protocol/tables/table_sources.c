#include "protocol/tables/table_sources.h"

#include "common/json_scan.h"
#include "common/text.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const needs[] = {
    [TABLE_NEEDS_RELAY] = "relay", [TABLE_NEEDS_FIX] = "fix", [TABLE_NEEDS_REPAIR] = "repair"};

/* Copies a member that is a number, or a string. A relay writes none that needs an escape. */
static bool read_member(struct span object, const char *wanted, char *text, size_t capacity)
{
    for (struct span name, value; json_next_member(&object, &name, &value);) {
        if (!span_is(SPAN(name.data + 1, name.size - 2), wanted))
            continue;
        value = value.data[0] == '"' ? SPAN(value.data + 1, value.size - 2) : value;
        span_to_string(text, capacity, value);
        return value.size < capacity && strpbrk(text, "\\\"") == NULL;
    }
    return false;
}

bool table_source_parse(struct span text, struct table_source *source)
{
    char history[17], need[16], deletions[24];
    uint8_t bytes[8];
    struct json_fault fault;
    struct table_source found = {0};
    *source = found;
    if (!json_check(text, &fault) || (text = json_trim(text)).data[0] != '{' ||
        !read_member(text, "complete", history, sizeof history) ||
        !read_member(text, "run", found.run, sizeof found.run) ||
        !read_member(text, "database", found.database, sizeof found.database) ||
        !read_member(text, "tags", found.tags, sizeof found.tags) ||
        !read_member(text, "needs", need, sizeof need) ||
        !read_member(text, "deletions", deletions, sizeof deletions) ||
        !hex_decode(SPAN_TEXT(history), bytes, sizeof bytes) ||
        !parse_u64(SPAN_TEXT(deletions), &found.deletions))
        return false;
    for (size_t i = 0; i < sizeof bytes; i++)
        found.history = found.history << 8 | bytes[i];
    for (enum table_need one = 0; one < COUNT_OF(needs); one++)
        found.need = strcmp(need, needs[one]) == 0 ? one : found.need;
    *source = found;
    return true;
}

void table_source_print(const struct table_source *source, char text[TABLE_SOURCE_TEXT_MAX])
{
    snprintf(text, TABLE_SOURCE_TEXT_MAX,
             "{\"complete\":\"%016" PRIx64 "\",\"run\":\"%s\",\"database\":\"%s\",\"tags\":\"%s\","
             "\"needs\":\"%s\",\"deletions\":%" PRIu64 "}",
             source->history, source->run, source->database, source->tags, needs[source->need],
             source->deletions);
}

bool table_source_overlaps(const struct table_source *source, struct span term)
{
    struct span pattern = SPAN_TEXT(source->tags);
    if (span_is(pattern, TABLE_SOURCE_NO_TAGS))
        return false;
    while (pattern.size > 0 && term.size > 0) {
        if (span_is(term, "*"))
            return true;
        struct span word = span_take_until(&pattern, '/'), part = span_take_until(&term, '/');
        if (!span_is(word, "*") && !span_equal(word, part))
            return false;
    }
    return pattern.size + term.size == 0;
}

bool table_source_holds(const struct table_source *source, uint64_t history)
{
    return source->history != history && strcmp(source->tags, TABLE_SOURCE_NO_TAGS) != 0;
}

void table_source_explain(const struct table_source *source, struct span key,
                          char text[TABLE_SOURCE_REASON_MAX])
{
    int size = (int)min_u64(key.size, 280);
    if (source->need == TABLE_NEEDS_REPAIR)
        snprintf(
            text, TABLE_SOURCE_REASON_MAX,
            "the relay cannot tell whether its database is newer than the log; if it is, run "
            "changeagent-outbox --postgres DATABASE --endpoints NODE --repair --delete %" PRIu64,
            source->deletions);
    else
        snprintf(text, TABLE_SOURCE_REASON_MAX,
                 "%s, or delete the key %.*s to serve what the log has",
                 source->need == TABLE_NEEDS_FIX
                     ? "it is broken; follow the advice in the view changeagent.tables"
                     : "a relay has yet to load it; if none is running, start one",
                 size, (const char *)key.data);
}
