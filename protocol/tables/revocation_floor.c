/* revocation_floor.c - maintains the floor: certificates that expire at or before this time are
 * invalid (revocation_floor.h). The floor's row has an all-zero key, so it is the table's first
 * row. */
#include "protocol/tables/revocation_floor.h"

#include <assert.h>

static bool has_floor(const struct revocations *table)
{
    static const uint8_t zeros[REVOCATION_WRITER_SIZE];
    return table->count > 0 && memcmp(table->at[0].writer, zeros, sizeof zeros) == 0;
}

/* Drops the rows that expire at or before `floor`, and stores the new floor unless a higher floor
 * is already stored. */
static void raise_floor(struct revocations *table, uint64_t floor)
{
    uint64_t kept = 0;
    for (uint64_t slot = 0; slot < table->count; slot++)
        if (table->at[slot].until > floor)
            table->at[kept++] = table->at[slot];
    memset(table->at + kept, 0, (table->count - kept) * sizeof *table->at);
    table->count = kept;
    if (has_floor(table))
        return;
    assert(kept < REVOCATIONS_MAX);
    memmove(table->at + 1, table->at, table->count++ * sizeof *table->at);
    table->at[0] = (struct revocation){.until = floor};
}

/* Finds the two lowest values of `until`, including the value in the floor's row. */
static void find_earliest(const struct revocations *table, uint64_t *first, uint64_t *second)
{
    *first = *second = UINT64_MAX;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        uint64_t until = table->at[slot].until;
        if (until < *second)
            *second = until < *first ? *first : until;
        if (until < *first)
            *first = until;
    }
}

/* Below feature level 4, rows are dropped only when another row is added. An empty table has
 * therefore never dropped a row, and needs no floor. */
bool revocation_floor_begin(struct revocations *table, uint64_t now_s)
{
    uint64_t first, second;
    find_earliest(table, &first, &second);
    if (table->count == 0 || (table->count == REVOCATIONS_MAX && first > now_s))
        return false;
    /* Lower feature levels dropped the expired rows before each insertion. So every remaining row,
     * except possibly the one added last, expires later than all dropped rows. The second earliest
     * expiry is therefore high enough as a floor. */
    raise_floor(table, second <= now_s ? second : now_s);
    return true;
}

bool revocation_floor_make_room(struct revocations *table, uint64_t now_s)
{
    uint64_t first, second;
    find_earliest(table, &first, &second);
    if (has_floor(table) && table->at[0].until > second)
        second = table->at[0].until;
    if (second > now_s)
        return false;
    raise_floor(table, second); /* drops at least two rows, and adds the floor's row */
    return true;
}

uint64_t revocation_floor_take(struct revocations *table)
{
    if (!has_floor(table))
        return 0;
    uint64_t floor = table->at[0].until;
    memmove(table->at, table->at + 1, --table->count * sizeof *table->at);
    table->at[table->count] = (struct revocation){0};
    return floor;
}
