/* deferral_test.c - when followers may defer their positions, and the calls that end it. */
#include "api/core/deferral.h"

#include "tests/kit/test.h"

TEST(only_more_than_fifty_tenants_defer)
{
    CHECK(!deferral_is_allowed(&(struct deferral){.tenants = 50}, 1));
    CHECK(deferral_is_allowed(&(struct deferral){.tenants = 51}, 1));
}

TEST(the_call_of_one_node_pauses_deferring_at_another)
{
    struct deferral asked = {0}, other = {.tenants = 51};
    struct entry call = {0};
    deferral_on_aborted(&other, call.txid, 1000);
    CHECK(deferral_is_allowed(&other, 1000));
    CHECK(deferral_call(&asked, 1000, &call));
    CHECK(!deferral_call(&asked, 999 + DEFERRAL_CALL_MS, &call));
    deferral_on_aborted(&other, call.txid, 1000);
    CHECK(!deferral_is_allowed(&other, 999 + DEFERRAL_PAUSE_MS));
    CHECK(deferral_is_allowed(&other, 1000 + DEFERRAL_PAUSE_MS));
}

TEST(further_calls_do_not_prolong_the_settling)
{
    struct deferral deferral = {0};
    struct entry call = {0};
    CHECK(deferral_is_settling(&deferral, 1000));
    for (uint64_t now_ms = 1000; now_ms < 60000; now_ms += 1000) {
        if (deferral_call(&deferral, now_ms, &call))
            deferral_on_aborted(&deferral, call.txid, now_ms);
        CHECK(deferral_is_settling(&deferral, now_ms) == (now_ms < 1000 + DEFERRAL_SETTLE_MS));
    }
    CHECK(deferral_is_settling(&deferral, 60000 + DEFERRAL_PAUSE_MS));
}

TEST_MAIN()
