/* endpoint_text_test.c - what is added to an endpoint as people type it. */
#include "common/endpoint.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

#include <string.h>

static bool completes(const char *given, const char *expected)
{
    char *text = endpoint_text_complete(given, strlen(given));
    bool same = strcmp(text, expected) == 0;
    bytes_free(text);
    return same;
}

TEST(a_host_is_enough)
{
    CHECK(completes("10.0.0.1", "tcp://10.0.0.1:7600"));
    CHECK(completes("localhost:7700", "tcp://localhost:7700"));
    CHECK(completes("tcp://n1", "tcp://n1:7600"));
    CHECK(completes("::1", "tcp://[::1]:7600"));
    CHECK(completes("[::1]", "tcp://[::1]:7600"));
    CHECK(completes("[::1]:7700", "tcp://[::1]:7700"));
}

TEST(each_endpoint_of_a_list_is_completed)
{
    struct bytes out = {0};
    endpoint_text_complete_list("n1, n2:7700,,tcp://n3:7600", &out);
    CHECK(strcmp((char *)out.data, "tcp://n1:7600,tcp://n2:7700,tcp://n3:7600") == 0);
    bytes_clear(&out);
    endpoint_text_complete_list(" ,", &out);
    CHECK(out.size == 1);
    bytes_close(&out);
}

TEST(a_whole_endpoint_and_what_is_none_stay_as_they_are)
{
    CHECK(completes("tcp://10.0.0.1:7600", "tcp://10.0.0.1:7600"));
    CHECK(completes("tcp://[fe80::1]:7600", "tcp://[fe80::1]:7600"));
    CHECK(completes("ipc:///run/changeagent/api", "ipc:///run/changeagent/api"));
    CHECK(completes("http://n1:7600", "http://n1:7600"));
    CHECK(completes("tcp://", "tcp://"));
}

TEST_MAIN(T(each_endpoint_of_a_list_is_completed), T(a_host_is_enough),
          T(a_whole_endpoint_and_what_is_none_stay_as_they_are))
