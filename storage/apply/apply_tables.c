#include "storage/apply/apply_tables.h"

#include <assert.h>

#define MEMBER(NAME, name, flag) {&name##_table, offsetof(struct apply_tables, name)},
static const struct table_member members[APPLY_TABLE_COUNT] = {LARGE_TABLES(MEMBER)};

static enum apply_table table_of(enum entry_kind kind)
{
    uint32_t table = 0;
    while (table < APPLY_TABLE_COUNT && members[table].def->kind != kind)
        table++;
    return (enum apply_table)table;
}

enum entry_kind apply_tables_kind(enum apply_table table)
{
    return members[table].def->kind;
}

bool apply_tables_has(enum entry_kind kind)
{
    return table_of(kind) < APPLY_TABLE_COUNT;
}

enum err apply_tables_change(struct apply_tables *tables, const struct entry *entry,
                             const struct table_context *context)
{
    enum apply_table table = table_of(entry->kind);
    assert(table < APPLY_TABLE_COUNT);
    TRY(table_apply(members[table].def, (char *)tables + members[table].offset, entry->body,
                    context));
    tables->changed[table] = entry->index;
    return ERR_NONE;
}

struct span apply_tables_save(const struct apply_tables *tables, enum apply_table table)
{
    return table_save(members[table].def, (const char *)tables + members[table].offset);
}

enum err apply_tables_load(struct apply_tables *tables, enum apply_table table, struct span saved)
{
    return table_load(members[table].def, (char *)tables + members[table].offset, saved);
}

uint64_t apply_tables_floor(const struct apply_tables *tables, uint64_t ts, uint64_t first_id)
{
    uint64_t floor = 0;
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++) {
        const struct table_def *def = members[table].def;
        const void *rows = (const char *)tables + members[table].offset;
        uint64_t needed = def->first_needed != NULL ? def->first_needed(rows, ts, first_id) : 0;
        if (needed != 0 && (floor == 0 || needed < floor))
            floor = needed;
    }
    return floor;
}
