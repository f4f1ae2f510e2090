#include "gateway/consul/fields.h"

#include "common/err.h"
#include "tests/kit/test.h"

TEST(names_match_in_any_case_and_null_is_absent)
{
    struct span object = SPAN_TEXT("{\"key\":1, \"\\u004bEY\" : 2, \"Key\":null, \"Keys\":3}");
    CHECK(span_is(consul_field(object, "Key"), "2"));
    CHECK(consul_field(object, "Value").size == 0);
    CHECK(consul_field(SPAN_TEXT("[1]"), "Key").size == 0);
}

TEST(a_field_of_another_type_is_an_error)
{
    struct span object = SPAN_TEXT("{\"a\":\"x\\n\",\"b\":18446744073709551615,\"c\":1.0}");
    SCOPED(bytes) text = {0};
    uint64_t number = 7;
    CHECK(consul_field_number(object, "absent", &number) && number == 7);
    CHECK(consul_field_number(object, "b", &number) && number == UINT64_MAX);
    CHECK(!consul_field_number(object, "a", &number) && !consul_field_number(object, "c", &number));
    CHECK(consul_field_text(object, "a", &text) && span_is(bytes_span(&text), "x\n"));
    CHECK(!consul_field_text(object, "b", &text));
}

TEST_MAIN()
