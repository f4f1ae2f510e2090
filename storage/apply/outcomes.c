#include "storage/apply/outcomes.h"

#include <assert.h>

/* A slot holds a position in the ring plus one, and above it some bits of the fingerprint that do
 * not decide the number of the slot. They tell nearly every other fingerprint apart without a look
 * at the ring.
 *
 * All writes wait while the table grows, so it grows in few steps. Capacity of the ring costs
 * nothing before it is used, but slots are touched everywhere, and there are 16 MiB of them for the
 * whole window. Beyond the window it doubles; this happens only where nothing expires. */
enum { ROWS_MIN = 1024, ROWS_SMALL = 4096, ROWS_MIDDLE = 1 << 19, PREFETCH_ROWS = 8 };

#define ROWS_WINDOW (UINT32_C(1) << 21) /* OUTCOMES_MAX, and one that expires next */

_Static_assert(OUTCOMES_MAX < ROWS_WINDOW, "the window fits");

static uint32_t slot_value(const struct outcomes *outcomes, uint64_t fingerprint, uint32_t position)
{
    return (uint32_t)(fingerprint >> 32) << outcomes->position_bits | (position + 1);
}

static uint32_t position_of(const struct outcomes *outcomes, uint32_t value)
{
    return (value & ((1u << outcomes->position_bits) - 1)) - 1;
}

static void insert(struct outcomes *outcomes, uint32_t position)
{
    uint32_t mask = outcomes->slot_count - 1;
    uint64_t fingerprint = outcomes->ring[position];
    uint32_t slot = (uint32_t)fingerprint & mask;
    while (outcomes->slots[slot] != 0)
        slot = (slot + 1) & mask;
    outcomes->slots[slot] = slot_value(outcomes, fingerprint, position);
}

/* Positions change, so every slot is written again. */
static void grow_to(struct outcomes *outcomes, uint32_t size)
{
    uint64_t *ring = bytes_zeroed(size, sizeof *ring);
    for (uint64_t row = outcomes->times.first; row < outcomes->times.end; row++)
        ring[row & (size - 1)] = outcomes->ring[row & (outcomes->ring_size - 1)];
    bytes_free(outcomes->ring);
    bytes_free(outcomes->slots);
    outcomes->ring = ring;
    outcomes->ring_size = size;
    outcomes->slot_count = size * 2;
    outcomes->position_bits = (uint32_t)__builtin_ctz(outcomes->slot_count);
    outcomes->slots = bytes_zeroed(outcomes->slot_count, sizeof *outcomes->slots);
    for (uint64_t row = outcomes->times.first; row < outcomes->times.end; row++)
        insert(outcomes, (uint32_t)(row & (size - 1)));
}

static uint32_t next_size(uint32_t size)
{
    assert(size < UINT32_C(1) << 30);
    if (size >= ROWS_SMALL && size < ROWS_MIDDLE)
        return ROWS_MIDDLE;
    return size >= ROWS_MIDDLE && size < ROWS_WINDOW ? ROWS_WINDOW : size * 2;
}

/* Frees a slot, and moves rows back that had to pass it, so that no search ends too early. */
static void free_slot(struct outcomes *outcomes, uint32_t hole)
{
    uint32_t mask = outcomes->slot_count - 1;
    for (uint32_t slot = (hole + 1) & mask; outcomes->slots[slot] != 0; slot = (slot + 1) & mask) {
        uint32_t home =
            (uint32_t)outcomes->ring[position_of(outcomes, outcomes->slots[slot])] & mask;
        if (((slot - home) & mask) >= ((slot - hole) & mask)) {
            outcomes->slots[hole] = outcomes->slots[slot];
            hole = slot;
        }
    }
    outcomes->slots[hole] = 0;
}

static uint64_t row_of(const struct outcomes *outcomes, uint32_t position)
{
    uint64_t first = outcomes->times.first;
    return first + ((position - first) & (outcomes->ring_size - 1));
}

void outcomes_prefetch(const struct outcomes *outcomes, uint64_t fingerprint)
{
    if (outcomes->slot_count > 0)
        __builtin_prefetch(&outcomes->slots[(uint32_t)fingerprint & (outcomes->slot_count - 1)], 1);
}

static void drop_first(struct outcomes *outcomes)
{
    uint32_t mask = outcomes->slot_count - 1;
    uint32_t position = (uint32_t)(outcomes->times.first & (outcomes->ring_size - 1));
    uint64_t fingerprint = outcomes->ring[position];
    uint32_t slot = (uint32_t)fingerprint & mask;
    while (outcomes->slots[slot] != slot_value(outcomes, fingerprint, position))
        slot = (slot + 1) & mask;
    free_slot(outcomes, slot);
    outcome_times_drop(&outcomes->times);
    outcomes_prefetch(outcomes,
                      outcomes->ring[(position + PREFETCH_ROWS) & (outcomes->ring_size - 1)]);
}

void outcomes_open(struct outcomes *outcomes, const uint8_t key[HASH_KEY_SIZE])
{
    memcpy(outcomes->key, key, HASH_KEY_SIZE);
    outcomes->max = OUTCOMES_MAX;
    outcomes->age_ns = OUTCOMES_AGE_NS;
}

void outcomes_close(struct outcomes *outcomes)
{
    bytes_free(outcomes->ring);
    bytes_free(outcomes->slots);
    outcome_times_close(&outcomes->times);
    *outcomes = (struct outcomes){0};
}

uint64_t outcomes_fingerprint(const struct outcomes *outcomes, const uint8_t txid[16])
{
    return hash_keyed(outcomes->key, SPAN(txid, 16));
}

uint64_t outcomes_count(const struct outcomes *outcomes)
{
    return outcomes->times.end - outcomes->times.first;
}

void outcomes_reserve(struct outcomes *outcomes, uint64_t count)
{
    uint64_t most = count < outcomes->max ? count : outcomes->max;
    uint32_t size = outcomes->ring_size ? outcomes->ring_size : ROWS_MIN;
    while (size < most)
        size = next_size(size);
    if (size > outcomes->ring_size)
        grow_to(outcomes, size);
}

void outcomes_add(struct outcomes *outcomes, uint64_t fingerprint, uint64_t index, uint64_t ts)
{
    if (outcomes_count(outcomes) == outcomes->ring_size)
        grow_to(outcomes, outcomes->ring_size ? next_size(outcomes->ring_size) : ROWS_MIN);
    uint32_t position = (uint32_t)(outcomes->times.end & (outcomes->ring_size - 1));
    outcomes->ring[position] = fingerprint;
    outcome_times_add(&outcomes->times, (struct outcome_time){index, ts});
    insert(outcomes, position);
}

void outcomes_add_all(struct outcomes *outcomes, const struct outcome_key *rows, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        outcomes_prefetch(outcomes, rows[i].fingerprint);
    for (uint32_t i = 0; i < count; i++)
        outcomes_add(outcomes, rows[i].fingerprint, rows[i].index, rows[i].ts);
}

uint64_t outcomes_expire(struct outcomes *outcomes, uint64_t floor, uint64_t ts)
{
    assert(outcomes->max > 0);
    floor = max_u64(floor, ts > outcomes->age_ns ? ts - outcomes->age_ns : 0);
    while (outcomes_count(outcomes) > outcomes->max) {
        floor = max_u64(floor, outcomes->times.oldest.ts + 1);
        drop_first(outcomes);
    }
    while (outcomes_count(outcomes) > 0 && outcomes->times.oldest.ts < floor)
        drop_first(outcomes);
    return floor;
}

bool outcomes_next(const struct outcomes *outcomes, uint64_t fingerprint, uint32_t *cursor,
                   uint64_t *index)
{
    if (outcomes->slot_count == 0)
        return false;
    uint32_t mask = outcomes->slot_count - 1, bits = outcomes->position_bits;
    uint32_t wanted = slot_value(outcomes, fingerprint, 0) >> bits;
    for (;; ++*cursor) {
        uint32_t value = outcomes->slots[((uint32_t)fingerprint + *cursor) & mask];
        if (value == 0)
            return false;
        if (value >> bits != wanted)
            continue;
        uint32_t position = position_of(outcomes, value);
        if (outcomes->ring[position] == fingerprint) {
            *index = outcome_times_at(&outcomes->times, row_of(outcomes, position)).index;
            ++*cursor;
            return true;
        }
    }
}
