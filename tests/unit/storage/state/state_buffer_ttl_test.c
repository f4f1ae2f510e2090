/* state_buffer_ttl_test.c - a TTL counts only in a change that was applied at feature level 4. */
#include "protocol/log/ttl.h"
#include "protocol/wire.h"
#include "storage/state/state_buffer.h"
#include "tests/kit/test.h"

static uint64_t listed_ttl(uint64_t id, uint64_t ttl_from_id)
{
    static const uint8_t hash[HASH_SIZE];
    static struct state_buffer buffer;
    SCOPED(bytes) headers = {0};
    wire_pack_map(&headers, 1);
    wire_pack_text(&headers, SPAN_TEXT(TTL_HEADER));
    wire_pack_text(&headers, SPAN_TEXT("9"));
    const struct effect_changes changes = {
        .id = id,
        .link.hash = hash,
        .change = {.has_key = true, .key = SPAN_TEXT("k"), .headers = bytes_span(&headers)},
        .effect = &(struct effect){0}};
    state_buffer_open(&buffer, hash, &(struct apply_mark){.ttl_from_id = ttl_from_id});
    state_buffer_add_change(&buffer, &changes);
    uint64_t ttl_s = collection_entry_of(&buffer.collection, SPAN_TEXT("k"))->ttl_s;
    state_buffer_close(&buffer);
    return ttl_s;
}

TEST(a_change_that_waits_for_the_flush_while_the_level_rises_does_not_expire)
{
    CHECK(listed_ttl(5, 0) == 0);
    CHECK(listed_ttl(5, 6) == 0);
    CHECK(listed_ttl(6, 6) == 9);
}

TEST_MAIN(T(a_change_that_waits_for_the_flush_while_the_level_rises_does_not_expire))
