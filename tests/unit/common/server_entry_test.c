/* server_entry_test.c - servers as people write them in lists. */
#include "common/endpoint.h"
#include "tests/kit/test.h"

#include <string.h>

#define KEY "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7"

static bool parse(const char *line, struct server_entry *entry)
{
    const char *reason = NULL;
    bool good = server_entry_parse(SPAN_TEXT(line), entry, &reason);
    CHECK(good || reason != NULL);
    return good;
}

TEST(columns_tabs_and_comments_are_read)
{
    static const char *const lines[] = {
        "tcp://127.0.0.1:7611 " KEY,
        "  tcp://127.0.0.1:7611 \t " KEY "  ",
        "tcp://127.0.0.1:7611\t" KEY "\r",
        "tcp://127.0.0.1:7611 " KEY "  # third rack",
    };
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        struct server_entry entry;
        CHECK(parse(lines[i], &entry));
        CHECK(span_equal(entry.endpoint, SPAN_TEXT("tcp://127.0.0.1:7611")));
        CHECK(span_equal(entry.key, SPAN_TEXT(KEY)));
    }
}

TEST(a_key_may_be_missing)
{
    struct server_entry entry;
    CHECK(parse("tcp://[::1]:7611", &entry) && entry.key.size == 0);
    CHECK(parse("tcp://[::1]:7611 # its key comes later", &entry) && entry.key.size == 0);
}

TEST(what_is_no_server_is_refused)
{
    static const char *const lines[] = {
        "",
        "127.0.0.1:7611 " KEY,
        "tcp://127.0.0.1 " KEY,
        "tcp://a:7611 short",
        "tcp://a:7611 " KEY " and more",
        "tcp://a:70000",
        "tcp://a/b:7611",
    };
    struct server_entry entry;
    for (size_t i = 0; i < COUNT_OF(lines); i++)
        CHECK(!parse(lines[i], &entry));
}

TEST_MAIN(T(columns_tabs_and_comments_are_read), T(a_key_may_be_missing),
          T(what_is_no_server_is_refused))
