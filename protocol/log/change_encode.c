/* change_encode.c - the functions of change.h that write bodies and rows. */
#include "protocol/log/change.h"
#include "protocol/wire.h"

void change_body_begin(struct bytes *out, uint32_t count)
{
    change_body_begin_on(out, &(struct change_terms){0}, count);
}

void change_body_begin_on(struct bytes *out, const struct change_terms *terms, uint32_t count)
{
    bool has_deadline = terms->deadline != 0, has_expect = terms->expect.size > 0;
    bool has_inherit = terms->inherit.size > 0;
    wire_pack_map(out, 1u + has_deadline + has_expect + has_inherit);
    if (has_deadline) {
        wire_pack_text(out, SPAN("deadline", 8)); /* the first key */
        wire_pack_u64(out, terms->deadline);
    }
    if (has_expect) {
        wire_pack_text(out, SPAN("expect", 6));
        bytes_append_span(out, terms->expect);
    }
    if (has_inherit) {
        wire_pack_text(out, SPAN("inherit", 7));
        bytes_append_span(out, terms->inherit);
    }
    wire_pack_text(out, SPAN("changes", 7));
    wire_pack_array(out, count);
}

static void pack_tags(struct bytes *out, const struct texts *tags)
{
    wire_pack_text(out, SPAN("tags", 4));
    wire_pack_array(out, tags->count);
    for (uint32_t i = 0; i < tags->count; i++)
        wire_pack_text(out, tags->at[i]);
}

static uint32_t optional_fields(const struct change *change)
{
    return (change->has_key ? 1u : 0u) + change->removes + (change->headers.size > 0) +
           (change->ctype.size > 0);
}

static void pack_optional(struct bytes *out, const struct change *change)
{
    if (change->has_key) {
        wire_pack_text(out, SPAN("key", 3));
        wire_pack_text(out, change->key);
    }
    if (change->removes) {
        wire_pack_text(out, SPAN("delete", 6));
        wire_pack_bool(out, true);
    }
    if (change->headers.size > 0) {
        wire_pack_text(out, SPAN("headers", 7));
        bytes_append_span(out, change->headers);
    }
    if (change->ctype.size > 0) {
        wire_pack_text(out, SPAN("ctype", 5));
        wire_pack_text(out, change->ctype);
    }
}

static void pack_number(struct bytes *out, const char *name, uint64_t number)
{
    wire_pack_text(out, SPAN_TEXT(name));
    wire_pack_u64(out, number);
}

static void pack_hash(struct bytes *out, struct span hash)
{
    wire_pack_text(out, SPAN("hash", 4));
    wire_pack_bin(out, hash);
}

static void pack_data(struct bytes *out, struct span data)
{
    wire_pack_text(out, SPAN("data", 4));
    wire_pack_bin(out, data);
}

static uint32_t position_fields(const struct change *change)
{
    return (change->id != 0) + (change->ts != 0) + (change->hash.size > 0);
}

static void pack_position(struct bytes *out, const struct change *change)
{
    if (change->id != 0)
        pack_number(out, "id", change->id);
    if (change->ts != 0)
        pack_number(out, "ts", change->ts);
    if (change->hash.size > 0)
        pack_hash(out, change->hash);
}

/* An imported change leaves out default values: its first writer may have done so too, and the
 * largest change must still be within the limit. */
void change_body_add(struct bytes *out, const struct change *change)
{
    uint32_t position = position_fields(change);
    bool has_type = position == 0 || change->type != 0;
    bool has_tags = position == 0 || change->tags.count > 0;
    wire_pack_map(out, position + 1 + has_type + has_tags + optional_fields(change));
    pack_position(out, change);
    if (has_type)
        pack_number(out, "type", change->type);
    if (has_tags)
        pack_tags(out, &change->tags);
    pack_optional(out, change);
    pack_data(out, change->data);
}

/* All of a row but its data. */
static void pack_row(struct bytes *out, uint64_t id, uint64_t ts, const uint8_t hash[HASH_SIZE],
                     const struct change *change)
{
    wire_pack_map(out, 6 + optional_fields(change) + (change->writer.size > 0) + change->unchecked);
    pack_number(out, "id", id);
    pack_number(out, "ts", ts);
    pack_hash(out, SPAN(hash, HASH_SIZE));
    pack_number(out, "type", change->type);
    pack_tags(out, &change->tags);
    pack_optional(out, change);
    if (change->writer.size > 0) {
        wire_pack_text(out, SPAN("writer", 6));
        wire_pack_bin(out, change->writer);
    }
    if (change->unchecked) {
        wire_pack_text(out, SPAN("unchecked", 9));
        wire_pack_bool(out, true);
    }
}

void change_row_encode(uint64_t id, uint64_t ts, const uint8_t hash[HASH_SIZE],
                       const struct change *change, struct bytes *out)
{
    pack_row(out, id, ts, hash, change);
    pack_data(out, change->data);
}

void change_row_encode_without_data(uint64_t id, uint64_t ts, const uint8_t hash[HASH_SIZE],
                                    const struct change *change, struct bytes *out)
{
    pack_row(out, id, ts, hash, change);
    pack_number(out, "size", change->data.size);
}
