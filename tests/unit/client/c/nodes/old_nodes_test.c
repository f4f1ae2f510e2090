/* old_nodes_test.c - a handle does not use a node before 1.4.0, and says so. */
#include "client/c/nodes/old_nodes.h"

#include "client/private.h"
#include "tests/kit/client_kit.h"

enum { TIMEOUT_MS = 60000 };

static struct stage *open_with_old(uint32_t old_count, uint32_t timeout_ms)
{
    struct stage *stage = stage_open(2, timeout_ms);
    for (uint32_t i = 0; i < old_count; i++)
        atomic_store(&stage->nodes[i].older, true);
    return stage;
}

TEST(calls_fail_before_their_timeout_until_one_of_the_nodes_is_upgraded)
{
    struct stage *stage = open_with_old(2, TIMEOUT_MS);
    struct ca_result result;
    for (int i = 0; i < 2; i++) {
        CHECK(put_text(stage->ca, "x", NULL, &result) == CA_REFUSED);
        CHECK_STRING(result.error.name, "E_UNSUPPORTED");
        CHECK(strstr(result.error.detail, "upgrade the nodes") != NULL);
    }
    atomic_store(&stage->nodes[1].older, false);
    CHECK(put_text(stage->ca, "x", NULL, NULL) == CA_OK);
    CHECK(atomic_load(&stage->nodes[0].puts_seen) == 0);
    stage_close(stage);
}

TEST(the_status_of_an_old_node_says_that_it_waits_for_its_upgrade)
{
    struct stage *stage = open_with_old(2, TIMEOUT_MS);
    struct ca_status status;
    for (int i = 0; i < 4; i++) {
        CHECK(ca_status(stage->ca, i % 2, &status) == CA_OK);
        CHECK(!status.ready && status_awaits_upgrade(&status));
        ca_status_close(&status);
    }
    stage_close(stage);
}

TEST(a_call_waits_for_a_node_that_is_down_and_then_names_the_old_one)
{
    struct stage *stage = open_with_old(1, 1000);
    struct ca_result result;
    atomic_store(&stage->nodes[1].mute, true);
    CHECK(put_text(stage->ca, "x", NULL, &result) == CA_TIMEOUT);
    CHECK(strstr(result.error.detail, OLD_NODE_REASON) != NULL);
    stage_close(stage);
}

TEST_MAIN()
