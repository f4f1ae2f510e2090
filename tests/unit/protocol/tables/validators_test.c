#include "protocol/tables/validators.h"

#include "tests/kit/test.h"

#include <stdio.h>

static struct validators table;
static struct bytes body;

static const struct validator_change nothing = {.timeout_ms = VALIDATOR_UNCHANGED,
                                                .on_failure = VALIDATOR_UNCHANGED};

static enum err change(const char *name, const char *url, const char *tag, uint64_t timeout_ms)
{
    struct validator_change change = nothing;
    change.name = SPAN_TEXT(name);
    change.url = url != NULL ? SPAN_TEXT(url) : (struct span){0};
    change.tag = tag != NULL ? SPAN_TEXT(tag) : (struct span){0};
    change.timeout_ms = timeout_ms;
    bytes_clear(&body);
    validators_encode_body(&change, &body);
    const char *detail = NULL;
    enum err checked = table_check(&validators_table, bytes_span(&body), &detail);
    CHECK(checked == ERR_NONE || detail != NULL);
    return table_apply(&validators_table, &table, bytes_span(&body), &(struct table_context){0});
}

static int tear_down(void **state)
{
    table = (struct validators){0};
    bytes_close(&body);
    return 0;
}

TEST(what_is_not_given_stays)
{
    CHECK(change("prices", "http://127.0.0.1:9000/", "coke/*", VALIDATOR_UNCHANGED) == ERR_NONE);
    CHECK(table.count == 1 && table.at[0].timeout_ms == VALIDATOR_TIMEOUT_MS_DEFAULT);
    CHECK(change("prices", NULL, NULL, 200) == ERR_NONE);
    CHECK(table.at[0].timeout_ms == 200 && strcmp(table.at[0].tag, "coke/*") == 0);
    CHECK(change("prices", NULL, "", VALIDATOR_UNCHANGED) == ERR_NONE);
    CHECK(table.at[0].tag[0] == '\0' && table.at[0].url[0] == 'h');
}

TEST(a_name_alone_removes)
{
    CHECK(change("a", NULL, NULL, VALIDATOR_UNCHANGED) == ERR_NOT_FOUND);
    CHECK(change("a", "https://host", NULL, VALIDATOR_UNCHANGED) == ERR_NONE);
    CHECK(change("a", NULL, NULL, VALIDATOR_UNCHANGED) == ERR_NONE && table.count == 0);
}

TEST(urls_that_could_mislead_are_refused)
{
    static const char *const urls[] = {
        "ftp://host/",    "http://",         "http:///path", "http://me@host",
        "http://host/#a", "http://host/a b", "file:///etc",  "",
        "http://host/\n"};
    char url[300] = "http://host/";
    for (size_t i = 0; i < COUNT_OF(urls); i++)
        CHECK(change("a", urls[i], NULL, VALIDATOR_UNCHANGED) == ERR_BAD_REQUEST);
    memset(url + 12, 'a', 243);
    CHECK(change("a", url, NULL, VALIDATOR_UNCHANGED) == ERR_NONE);
    url[255] = 'a';
    CHECK(change("a", url, NULL, VALIDATOR_UNCHANGED) == ERR_LIMIT);
    CHECK(change("a", "HTTP://host:80/a@b?c=d", NULL, VALIDATOR_UNCHANGED) == ERR_NONE);
}

TEST(limits_are_kept)
{
    char name[8];
    CHECK(change("a", "http://host", NULL, 49) == ERR_LIMIT);
    CHECK(change("a", "http://host", NULL, 3001) == ERR_LIMIT);
    CHECK(change("a", "http://host", "a*", VALIDATOR_UNCHANGED) == ERR_BAD_REQUEST);
    CHECK(change("a b", "http://host", NULL, VALIDATOR_UNCHANGED) == ERR_BAD_REQUEST);
    CHECK(change("new", NULL, "a", VALIDATOR_UNCHANGED) == ERR_BAD_REQUEST);
    for (int i = 0; i < VALIDATORS_MAX; i++) {
        name[0] = (char)('A' + i / 26), name[1] = (char)('a' + i % 26), name[2] = '\0';
        CHECK(change(name, "http://host", NULL, VALIDATOR_UNCHANGED) == ERR_NONE);
    }
    CHECK(change("more", "http://host", NULL, VALIDATOR_UNCHANGED) == ERR_LIMIT);
    CHECK(change("Aa", NULL, "b", VALIDATOR_UNCHANGED) == ERR_NONE);
}

TEST(a_saved_table_is_the_same)
{
    struct validators loaded;
    CHECK(change("b", "http://host/b", "x", 100) == ERR_NONE);
    CHECK(change("a", "http://host/a", NULL, 100) == ERR_NONE);
    CHECK(table_load(&validators_table, &loaded, table_save(&validators_table, &table)) ==
          ERR_NONE);
    CHECK(memcmp(&loaded, &table, sizeof table) == 0 && loaded.at[0].name[0] == 'a');
    CHECK(table_load(&validators_table, &loaded, SPAN(&table, 17)) == ERR_BAD_MESSAGE);
}

TEST(a_long_url_needs_level_9_and_only_then_changes_the_saved_form)
{
    static struct validators rows, back;
    char url[VALIDATOR_URL_MAX + 1];
    SCOPED(bytes) set = {0};
    snprintf(url, sizeof url, "http://%0*d", VALIDATOR_URL_MAX - 7, 0);
    struct validator_change values = nothing;
    struct table_context context = {.feature_level = 8};
    values.name = SPAN_TEXT("a");
    values.url = SPAN(url, VALIDATOR_SHORT_URL_MAX);
    validators_encode_body(&values, &set);
    CHECK(table_apply(&validators_table, &rows, bytes_span(&set), &context) == ERR_NONE);
    CHECK(table_save(&validators_table, &rows).size == 400);
    bytes_clear(&set);
    values.name = SPAN_TEXT("b");
    values.url = SPAN_TEXT(url);
    validators_encode_body(&values, &set);
    CHECK(table_apply(&validators_table, &rows, bytes_span(&set), &context) == ERR_LIMIT);
    context.feature_level = 9;
    CHECK(table_apply(&validators_table, &rows, bytes_span(&set), &context) == ERR_NONE);
    CHECK(table_load(&validators_table, &back, table_save(&validators_table, &rows)) == ERR_NONE);
    CHECK(back.count == 2 && memcmp(&back, &rows, sizeof back) == 0);
}

TEST_MAIN_FIXTURE(NULL, tear_down)
