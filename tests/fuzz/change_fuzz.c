/* change_fuzz.c - hostile bodies, rows, records, effects, cursors and pieces of a dump. */
#include "protocol/log/change.h"

#include "common/keys.h"
#include "protocol/log/conditions.h"
#include "protocol/log/cursor.h"
#include "protocol/log/effect.h"
#include "protocol/log/entry.h"
#include "protocol/export/dump_binary.h"
#include "protocol/wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_conditions(struct span expect)
{
    struct conditions_walk walk;
    struct condition condition;
    const char *detail;
    uint32_t count, walked = 0;
    if (expect.size == 0)
        return;
    enum err err = conditions_check(expect, CONDITIONS_LEVEL_CURSORS, &count, &detail);
    assert(err == ERR_NONE && count > 0 && count <= CONDITIONS_MAX);
    for (conditions_begin(&walk, expect); conditions_next(&walk, &condition); walked++)
        assert(condition.name.size > 0 && condition.name.size <= CHANGE_KEY_MAX);
    assert(walked == count);
}

/* A body that was accepted is walked to its end; its changes and terms survive a second trip. */
static void try_body(struct span body, bool conditional)
{
    SCOPED(bytes) again = {0};
    struct change_limits limits = change_limits_default;
    struct change_terms terms = {0}, read;
    struct change_walk walk;
    struct change change;
    uint8_t hash[HASH_SIZE] = {0};
    uint32_t count, walked = 0;
    limits.conditional = limits.data_apart = conditional;
    (void)change_body_hash(body, conditional);
    if (change_body_check(body, CHANGE_PUT, &limits, &count, NULL) != ERR_NONE)
        return;
    if (conditional)
        terms = change_body_terms(body);
    try_conditions(terms.expect);
    change_body_begin_on(&again, &terms, count);
    change_walk_begin(&walk, body);
    for (; change_walk_next(&walk, &change); walked++) {
        change_hash(hash, walked + 1, 1, &change, hash);
        change_body_add(&again, &change);
    }
    assert(walked == count);
    enum err err = change_body_check(bytes_span(&again), CHANGE_PUT, &limits, &count, NULL);
    assert((err == ERR_NONE && walked == count) || err == ERR_LIMIT);
    read = change_body_terms(bytes_span(&again));
    assert(err != ERR_NONE ||
           (read.deadline == terms.deadline && span_equal(read.expect, terms.expect)));
}

/* The encoded rows of a pushed page: read in one pass, each ends where its value ends. */
static void try_rows(struct span rows)
{
    struct span rest = rows, row, hash;
    struct wire_value array;
    struct change change;
    uint64_t id, ts;
    bool is_sound = wire_check(rows) == ERR_NONE;
    if (!wire_next(&rest, &array) || array.kind != WIRE_ARRAY)
        return;
    for (struct span from = rest; change_row_take(&rest, &id, &ts, &hash, &change) == ERR_NONE;)
        assert(!is_sound || (wire_take(&from, &row) && from.size == rest.size));
}

static void try_records(struct span records)
{
    struct span record;
    struct entry entry;
    while (entry_next(&records, &record))
        if (entry_decode(record, &entry) == ERR_NONE)
            assert(entry_is_intact(record) || entry.body.size <= ENTRY_BODY_MAX);
}

static void try_effects(struct span effects)
{
    struct effect effect;
    struct effect_link link;
    while (effect_next(&effects, &effect))
        while (effect_link_next(&effect.links, &link))
            continue;
}

static void try_cursor(struct span text)
{
    struct cursor cursor;
    char printed[CURSOR_TEXT_MAX];
    if (cursor_parse(text, &cursor) == ERR_NONE)
        assert(cursor_print(&cursor, printed) <= CURSOR_TEXT_MAX);
}

static void try_piece(struct span bytes)
{
    struct dump_block block;
    const char *wrong;
    if (bytes.size < DUMP_BINARY_HEAD || dump_binary_head(bytes.data, &block, &wrong) != ERR_NONE)
        return;
    struct span body = SPAN(bytes.data + DUMP_BINARY_HEAD, bytes.size - DUMP_BINARY_HEAD);
    enum err err = dump_binary_body(&block, body, &wrong);
    assert(err != ERR_NONE || (body.size == block.size && body.size <= DUMP_BINARY_BODY_MAX));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span bytes = SPAN(data, size);
    struct change change;
    struct span hash;
    uint64_t id, ts;
    uint8_t key[KEY_SIZE];
    try_body(bytes, false);
    try_body(bytes, true);
    try_rows(bytes);
    try_records(bytes);
    try_effects(bytes);
    try_cursor(bytes);
    try_piece(bytes);
    enum err row = change_row_decode(bytes, &id, &ts, &hash, &change);
    enum err parsed = keys_parse(bytes, key);
    assert(row < ERR_COUNT && parsed < ERR_COUNT);
    return 0;
}
