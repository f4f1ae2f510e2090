/* state_buffer_ttl_test.c - keys with a TTL that wait for a flush. */
#include "protocol/log/ttl.h"
#include "protocol/wire.h"
#include "storage/flush/state_writer.h"
#include "tests/kit/test.h"

static void open_with_key(struct state_buffer *buffer, uint64_t id, uint64_t ttl_from_id)
{
    static const uint8_t hash[HASH_SIZE];
    SCOPED(bytes) headers = {0};
    wire_pack_map(&headers, 1);
    wire_pack_text(&headers, SPAN_TEXT(TTL_HEADER));
    wire_pack_text(&headers, SPAN_TEXT("9"));
    const struct effect_changes changes = {
        .id = id,
        .link.hash = hash,
        .change = {.has_key = true, .key = SPAN_TEXT("k"), .headers = bytes_span(&headers)},
        .effect = &(struct effect){0}};
    state_buffer_open(buffer, hash, &(struct apply_mark){.ttl_from_id = ttl_from_id});
    state_buffer_add_change(buffer, &changes);
}

static uint64_t listed_ttl(uint64_t id, uint64_t ttl_from_id)
{
    static struct state_buffer buffer;
    open_with_key(&buffer, id, ttl_from_id);
    uint64_t ttl_s = collection_entry_of(&buffer.collection, SPAN_TEXT("k"))->ttl_s;
    state_buffer_close(&buffer);
    return ttl_s;
}

static bool is_due_while_growing(bool has_ttl, uint64_t waited_ms)
{
    static struct state_writer writer;
    open_with_key(&writer.buffer, 6, has_ttl ? 6 : 0);
    writer.buffer.dirty = true;
    writer.added_ms = waited_ms;
    struct flush_facts facts = state_writer_facts(&writer, &(struct segment_set){0}, waited_ms);
    state_buffer_close(&writer.buffer);
    return flush_policy_decide(&facts) == FLUSH_ACTION_FLUSH;
}

/* Keys that are due are searched in state.db only, and the shortest TTL is a second. */
TEST(other_writes_do_not_postpone_the_flush_of_a_key_that_expires)
{
    CHECK(is_due_while_growing(true, FLUSH_WAIT_MS));
    CHECK(!is_due_while_growing(false, FLUSH_WAIT_MS));
    CHECK(is_due_while_growing(false, FLUSH_GROWING_WAIT_MS));
}

TEST(a_change_that_waits_for_the_flush_while_the_level_rises_does_not_expire)
{
    CHECK(listed_ttl(5, 0) == 0);
    CHECK(listed_ttl(5, 6) == 0);
    CHECK(listed_ttl(6, 6) == 9);
}

TEST_MAIN()
