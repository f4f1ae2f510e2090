#include "protocol/tables/revocations.h"

#include "protocol/tables/named_table.h"
#include "protocol/wire.h"

#define NS_PER_S UINT64_C(1000000000)

_Static_assert(sizeof(struct revocation) == REVOCATION_WRITER_SIZE + 8, "rows have no padding");

static const char form_rule[] =
    "body: a msgpack map {writer, until}: the first 16 bytes of a key, and seconds since 1970";

/* Where the row is, or belongs. */
static bool find(const struct revocations *table, const uint8_t *key, uint64_t *slot)
{
    uint64_t low = 0, high = table->count;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (memcmp(table->at[middle].writer, key, REVOCATION_WRITER_SIZE) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *slot = low;
    return low < table->count && memcmp(table->at[low].writer, key, REVOCATION_WRITER_SIZE) == 0;
}

bool revocations_has(const struct revocations *table, const uint8_t *key)
{
    uint64_t slot;
    return find(table, key, &slot);
}

static bool read_body(struct span body, struct revocation *row)
{
    struct wire_value map, name, value;
    bool has_writer = false, has_until = false;
    if (wire_check(body) != ERR_NONE || !wire_next(&body, &map) || map.kind != WIRE_MAP ||
        map.number != 2)
        return false;
    for (uint64_t i = 0; i < map.number; i++) {
        if (!wire_next(&body, &name) || !wire_next(&body, &value))
            return false;
        if (span_is(name.bytes, "until") && value.kind == WIRE_U64) {
            row->until = value.number;
            has_until = true;
        } else if (span_is(name.bytes, "writer") && value.kind == WIRE_BIN &&
                   value.bytes.size == REVOCATION_WRITER_SIZE) {
            memcpy(row->writer, value.bytes.data, REVOCATION_WRITER_SIZE);
            has_writer = true;
        } else {
            return false;
        }
    }
    return has_writer && has_until;
}

enum err revocations_check(struct span body, const char **detail)
{
    struct revocation row;
    *detail = form_rule;
    return read_body(body, &row) ? ERR_NONE : ERR_BAD_REQUEST;
}

static void expire(struct revocations *table, uint64_t ts)
{
    uint64_t kept = 0;
    for (uint64_t slot = 0; slot < table->count; slot++)
        if (table->at[slot].until > ts / NS_PER_S)
            table->at[kept++] = table->at[slot];
    memset(table->at + kept, 0, (table->count - kept) * sizeof *table->at);
    table->count = kept;
}

enum err revocations_change(struct revocations *table, struct span body, uint64_t ts)
{
    struct revocation row = {0};
    uint64_t slot;
    if (!read_body(body, &row))
        return ERR_BAD_REQUEST;
    expire(table, ts);
    if (find(table, row.writer, &slot)) {
        if (row.until > table->at[slot].until)
            table->at[slot].until = row.until;
        return ERR_NONE;
    }
    if (table->count == REVOCATIONS_MAX)
        return ERR_LIMIT;
    memmove(table->at + slot + 1, table->at + slot, (table->count - slot) * sizeof *table->at);
    table->at[slot] = row;
    table->count++;
    return ERR_NONE;
}

const char *revocations_explain(enum err err)
{
    return err == ERR_LIMIT ? "4096 keys are revoked; there is a place when the first of their "
                              "certificates ends"
                            : NULL;
}

struct span revocations_save(const struct revocations *table)
{
    return NAMED_TABLE_ROWS(table);
}

enum err revocations_load(struct span saved, struct revocations *table)
{
    return named_table_load(&NAMED_TABLE(table, writer), saved);
}

void revocations_encode_body(const struct revocation *revocation, struct bytes *out)
{
    wire_pack_map(out, 2);
    wire_pack_text(out, SPAN_TEXT("writer"));
    wire_pack_bin(out, SPAN(revocation->writer, REVOCATION_WRITER_SIZE));
    wire_pack_counter(out, "until", revocation->until);
}

void revocations_encode(const struct revocations *table, struct bytes *out)
{
    wire_pack_array(out, (uint32_t)table->count);
    for (uint64_t slot = 0; slot < table->count; slot++)
        revocations_encode_body(&table->at[slot], out);
}
