#include "gateway/http/consul_params.h"

#include "tests/kit/test.h"

static char wrong[PARAMS_WRONG_MAX];

static enum err read_target(struct consul_params *params, const char *method, const char *target)
{
    char allow[64];
    struct span query = SPAN_TEXT(target), path = span_take_until(&query, '?');
    const struct route *route = route_find(method, path, allow);
    CHECK(route != NULL && route->is_consul);
    consul_params_close(params);
    return consul_params_read(params, route, path, query, wrong);
}

static bool is_rejected(const char *method, const char *target, const char *start)
{
    SCOPED(consul_params) params = {0};
    return read_target(&params, method, target) == ERR_BAD_REQUEST &&
           span_starts_with(SPAN_TEXT(wrong), SPAN_TEXT(start));
}

static bool is_duration(const char *text, int64_t expected_ns)
{
    int64_t ns;
    return consul_duration_parse(SPAN_TEXT(text), &ns) && ns == expected_ns;
}

TEST(durations_have_the_syntax_of_go)
{
    static const char *const malformed[] = {"",
                                            "-",
                                            "5",
                                            "s",
                                            ".s",
                                            "1.2.3s",
                                            "1d",
                                            "1S",
                                            "1s ",
                                            "1s2",
                                            "00",
                                            "--1s",
                                            "2562048h",
                                            "9223372036854775807ns1ns",
                                            "99999999999999999999ns"};
    int64_t ns;
    CHECK(is_duration("1m30s", 90000000000) && is_duration("0.001s", 1000000));
    CHECK(is_duration("0", 0) && is_duration("+.5h", 1800000000000) &&
          is_duration("1.ms", 1000000));
    CHECK(is_duration("-2us3\u00b5s", -5000) &&
          is_duration("0.9999999999999999999999s", 999999999));
    CHECK(is_duration("9223372036854775807ns", INT64_MAX));
    for (size_t i = 0; i < COUNT_OF(malformed); i++)
        CHECK(!consul_duration_parse(SPAN_TEXT(malformed[i]), &ns));
}

TEST(a_flag_counts_with_any_value_and_the_first_parameter_wins)
{
    SCOPED(consul_params) params = {0};
    CHECK(read_target(&params, "GET",
                      "/v1/kv///a+b%2Fc?raw=false&recurse&x=%zz&&index=007&index=x&seperator=+") ==
          ERR_NONE);
    CHECK(span_is(params.key, "a+b/c") && span_is(params.separator, " "));
    CHECK(params.raw && params.recurse && !params.keys && params.index == 7);
    CHECK(read_target(&params, "PUT", "/v1/kv/a?flags=18446744073709551615&acquire") == ERR_NONE);
    CHECK(params.flags == UINT64_MAX && params.has_acquire && !params.has_cas);
}

TEST(the_wait_has_a_default_and_a_limit)
{
    SCOPED(consul_params) params = {0};
    CHECK(read_target(&params, "GET", "/v1/kv/a?wait=-1s&index=") == ERR_NONE);
    CHECK(params.wait_ms == CONSUL_WAIT_DEFAULT_MS && params.index == 0);
    CHECK(read_target(&params, "GET", "/v1/session/list?wait=1h") == ERR_NONE);
    CHECK(params.wait_ms == CONSUL_WAIT_MAX_MS);
    CHECK(read_target(&params, "GET", "/v1/kv?keys&wait=1ns") == ERR_NONE && params.wait_ms == 1);
}

TEST(mistakes_are_rejected_with_the_words_of_consul)
{
    CHECK(is_rejected("GET", "/v1/kv/", "Missing key name"));
    CHECK(is_rejected("PUT", "/v1/kv//?recurse", "Missing key name"));
    CHECK(is_rejected("DELETE", "/v1/kv/?keys", "Missing key name"));
    CHECK(is_rejected("GET", "/v1/kv/a?wait=5", "Invalid wait time"));
    CHECK(is_rejected("PUT", "/v1/kv/a?index=-1", "Invalid index"));
    CHECK(is_rejected("GET", "/v1/kv/a?stale&consistent", "Cannot specify ?stale"));
    CHECK(is_rejected("PUT", "/v1/kv/a?cas=1&release=x", "Conflicting flags"));
    CHECK(is_rejected("DELETE", "/v1/kv/a?cas=1&recurse", "Conflicting flags"));
    CHECK(is_rejected("PUT", "/v1/kv/a?cas=", "Invalid cas"));
    CHECK(is_rejected("PUT", "/v1/kv/a?flags=18446744073709551616", "Invalid flags"));
    CHECK(is_rejected("GET", "/v1/kv/a?ns=team", "Invalid ns"));
    CHECK(is_rejected("GET", "/v1/kv/%ff", "Invalid key"));
    CHECK(is_rejected("GET", "/v1/kv/a%00", "Invalid path"));
    CHECK(is_rejected("GET", "/v1/kv/a%", "Invalid path"));
}

TEST_MAIN()
