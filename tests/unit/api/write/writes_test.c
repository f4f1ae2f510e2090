/* writes_test.c - when the retry of a pending write is proposed. */
#include "api/write/write.h"

#include "tests/kit/test.h"

static const uint8_t txid[TXID_SIZE] = {7};

/* Returns true if the put was proposed. */
static bool send_put(struct api *api, uint32_t attempt)
{
    SCOPED(bytes) body = {0};
    change_body_begin(&body, 1);
    change_body_add(&body, &(struct change){.data = SPAN_TEXT("x")});
    struct message message = {.type = MESSAGE_PUT, .request = attempt};
    message.put = (struct message_put){
        .txid = SPAN(txid, TXID_SIZE), .born = 1, .attempt = attempt, .body = bytes_span(&body)};
    bytes_clear(&api->proposals);
    writes_put(api, &(struct frontend_route){0}, &message);
    return api->proposals.size > 0;
}

TEST(a_retry_is_proposed_if_one_copy_was_lost_and_the_next_one_failed)
{
    struct api *api = bytes_zeroed(1, sizeof *api);
    struct message refusal = {.type = MESSAGE_REFUSED};
    refusal.refused.txids = SPAN(txid, TXID_SIZE);
    refusal.refused.error = SPAN_TEXT("E_VALIDATOR");
    api->state.storage_up = api->state.consensus_up = api->state.synced = true;
    api->state.leader = api->state.ts = 1;
    api->state.settings = settings_default;
    CHECK(send_put(api, 1));
    writes_propose_again(api);
    CHECK(!send_put(api, 2));
    CHECK(writes_on_refused(api, 0, &refusal) == ERR_NONE);
    CHECK(send_put(api, 3));
    CHECK(!send_put(api, 4));
    pending_writes_close(&api->pending_writes);
    bytes_close(&api->proposals);
    bytes_free(api);
}

TEST_MAIN()
