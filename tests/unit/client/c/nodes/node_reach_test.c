/* node_reach_test.c - a long-lived handle that asks every member, while these are replaced. */
#include "client/c/handle/client.h"

#include "client/private.h"
#include "tests/kit/client_kit.h"

TEST(a_member_that_was_asked_gives_its_slot_to_a_later_one)
{
    struct stage *stage = stage_open(1, 5000);
    struct ca *ca = stage->ca;
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) {
        char endpoint[64];
        snprintf(endpoint, sizeof endpoint, "ipc:///missing/member%u", i);
        const struct span member = SPAN_TEXT(endpoint);
        node_list_update(ca, ENDPOINT_FROM_HELLO, &member, 1);
        CHECK(ca->endpoints.count == 2 && strcmp(node_list_endpoint(ca, 1), endpoint) == 0);
        for (uint32_t slot = 0; slot < 2; slot++) {
            struct node_visit visit = node_visit_begin(ca, slot, 1);
            CHECK(client_pin_slot(ca, (int)slot) == CA_OK);
            node_visit_end(ca, &visit);
        }
    }
    CHECK(ca->endpoints.at[0].sources == ENDPOINT_FROM_PROGRAM && ca->options.timeout_ms == 5000);
    stage_close(stage);
}

TEST_MAIN()
