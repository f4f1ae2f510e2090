/* server_address_test.c - addresses of servers as people write them. */
#include "common/endpoint.h"

#include "tests/kit/test.h"

#include <string.h>

static const char *read(const char *text)
{
    static char endpoint[SERVER_ADDRESS_MAX];
    const char *reason;
    return server_address_parse(text, endpoint, &reason) ? endpoint : "";
}

TEST(a_port_may_be_missing)
{
    assert_string_equal(read("10.0.0.1"), "tcp://10.0.0.1:7603");
    assert_string_equal(read("n1.example.net:8000"), "tcp://n1.example.net:8000");
    assert_string_equal(read("tcp://10.0.0.1:7603"), "tcp://10.0.0.1:7603");
}

TEST(an_ipv6_address_needs_no_brackets_without_a_port)
{
    assert_string_equal(read("fd00::1"), "tcp://[fd00::1]:7603");
    assert_string_equal(read("[fd00::1]"), "tcp://[fd00::1]:7603");
    assert_string_equal(read("[fd00::1]:8000"), "tcp://[fd00::1]:8000");
}

TEST(what_is_no_address_is_refused)
{
    static const char *const wrong[] = {"",     ":7603", "a b",       "n1,n2", "http://x/",
                                        "n1:0", "n1:x",  "n1:123456", "*",     "[]"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_string_equal(read(wrong[i]), "");
}

TEST(this_machine_has_its_loopback_address)
{
    CHECK(server_address_is_own("tcp://127.0.0.1:7603"));
    CHECK(!server_address_is_own("tcp://192.0.2.1:7603"));
}

TEST_MAIN(T(a_port_may_be_missing), T(an_ipv6_address_needs_no_brackets_without_a_port),
          T(what_is_no_address_is_refused), T(this_machine_has_its_loopback_address))
