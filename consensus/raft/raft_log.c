/* raft_log.c - a ring of slots that point into large chunks, and one run for each term. */
#include "consensus/raft/raft_log.h"

#include "protocol/log/entry.h"

#include <assert.h>

struct raft_log_chunk {
    struct raft_log_chunk *newer, *older;
    size_t capacity, used;
    uint32_t count; /* records that are still held */
    uint8_t data[];
};

static struct raft_log_slot *slot_at(const struct raft_log *log, uint64_t index)
{
    return &log->slots[index & (log->slot_capacity - 1)];
}

static void drop_chunk(struct raft_log *log, struct raft_log_chunk *chunk)
{
    if (chunk->older)
        chunk->older->newer = chunk->newer;
    else
        log->oldest = chunk->newer;
    if (chunk->newer)
        chunk->newer->older = chunk->older;
    else
        log->newest = chunk->older;
    if (log->spare == NULL && chunk->capacity == RAFT_LOG_CHUNK)
        log->spare = chunk;
    else
        bytes_free(chunk);
}

static void drop_all(struct raft_log *log)
{
    while (log->oldest)
        drop_chunk(log, log->oldest);
}

static struct raft_log_chunk *add_chunk(struct raft_log *log, size_t size)
{
    struct raft_log_chunk *chunk = log->spare;
    size_t capacity = size > RAFT_LOG_CHUNK ? size : RAFT_LOG_CHUNK;
    if (chunk && capacity == RAFT_LOG_CHUNK)
        log->spare = NULL;
    else
        chunk = bytes_resize(NULL, 1, sizeof *chunk + capacity);
    *chunk = (struct raft_log_chunk){.older = log->newest, .capacity = capacity};
    if (log->newest)
        log->newest->newer = chunk;
    else
        log->oldest = chunk;
    log->newest = chunk;
    return chunk;
}

static void grow_ring(struct raft_log *log)
{
    uint64_t capacity = log->slot_capacity ? log->slot_capacity * 2 : 1024;
    struct raft_log_slot *slots = bytes_zeroed(capacity, sizeof *slots);
    for (uint64_t i = log->held; i <= log->last; i++)
        slots[i & (capacity - 1)] = *slot_at(log, i);
    bytes_free(log->slots);
    log->slots = slots;
    log->slot_capacity = capacity;
}

static void add_run(struct raft_log *log, uint64_t index, uint64_t term)
{
    if (log->run_count > 0 && log->runs[log->run_count - 1].term == term)
        return;
    if (log->run_count == RAFT_LOG_RUNS_MAX) {
        uint32_t dropped = RAFT_LOG_RUNS_MAX / 2;
        memmove(log->runs, log->runs + dropped, (log->run_count - dropped) * sizeof *log->runs);
        log->run_count -= dropped;
        log->known_from = log->runs[0].first;
    }
    if (log->run_count == log->run_capacity) {
        log->run_capacity = log->run_capacity ? log->run_capacity * 2 : 16;
        log->runs = bytes_resize(log->runs, log->run_capacity, sizeof *log->runs);
    }
    log->runs[log->run_count++] = (struct raft_log_run){index, term};
}

/* Remembers term, time and hash of a record that becomes the last one. */
static void add_metadata(struct raft_log *log, struct span record)
{
    assert(entry_index_of(record) == log->last + 1);
    assert(log->run_count == 0 || entry_term_of(record) >= raft_log_last_term(log));
    log->last++;
    add_run(log, log->last, entry_term_of(record));
    log->last_ts = entry_ts_of(record);
    memcpy(log->last_hash, entry_hash_of(record), HASH_SIZE);
    log->has_hash = true;
}

/* Copies the bytes of the next entry into the newest chunk. */
static uint8_t *copy_record(struct raft_log *log, struct span record)
{
    struct raft_log_chunk *chunk = log->newest;
    if (chunk == NULL || chunk->capacity - chunk->used < record.size)
        chunk = add_chunk(log, record.size);
    if (log->last + 1 - log->held >= log->slot_capacity)
        grow_ring(log);
    uint8_t *at = chunk->data + chunk->used;
    memcpy(at, record.data, record.size);
    chunk->used += record.size;
    chunk->count++;
    log->end += record.size;
    *slot_at(log, log->last + 1) = (struct raft_log_slot){at, log->end, (uint32_t)record.size};
    return at;
}

/* Position of the run that contains `index`. */
static uint32_t run_of(const struct raft_log *log, uint64_t index)
{
    uint32_t low = 0, high = log->run_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (log->runs[middle].first <= index)
            low = middle;
        else
            high = middle;
    }
    return low;
}

void raft_log_close(struct raft_log *log)
{
    drop_all(log);
    bytes_free(log->spare);
    bytes_free(log->runs);
    bytes_free(log->slots);
    *log = (struct raft_log){0};
}

void raft_log_reset(struct raft_log *log, uint64_t index)
{
    drop_all(log);
    log->run_count = 0;
    log->last = index;
    log->held = index + 1;
    log->known_from = index == 0 ? 0 : index + 1;
    log->last_ts = 0;
    log->end = 0;
    log->has_hash = index == 0;
    memset(log->last_hash, 0, HASH_SIZE);
}

void raft_log_append(struct raft_log *log, struct span record)
{
    copy_record(log, record);
    add_metadata(log, record);
}

void raft_log_propose(struct raft_log *log, struct span record, uint64_t term, uint64_t ts,
                      uint64_t error_ns)
{
    assert(log->has_hash);
    assert(ts > log->last_ts);
    uint8_t *at = copy_record(log, record);
    entry_set_clock_error(at, error_ns);
    entry_stamp(at, log->last + 1, term, ts, log->last_hash);
    add_metadata(log, SPAN(at, record.size));
}

void raft_log_skip(struct raft_log *log, struct span record)
{
    assert(log->held == log->last + 1);
    add_metadata(log, record);
    log->held = log->last + 1;
}

void raft_log_truncate(struct raft_log *log, uint64_t index)
{
    assert(index <= log->last);
    assert(index + 1 >= log->known_from);
    for (uint64_t i = log->last; i > index && i >= log->held; i--) {
        struct raft_log_chunk *chunk = log->newest;
        chunk->used -= slot_at(log, i)->size;
        log->end -= slot_at(log, i)->size;
        chunk->count--;
        if (chunk->count == 0)
            drop_chunk(log, chunk);
    }
    while (log->run_count > 0 && log->runs[log->run_count - 1].first > index)
        log->run_count--;
    log->last = index;
    if (log->held > index + 1)
        log->held = index + 1;
    log->has_hash = index == 0 || index >= log->held;
    memset(log->last_hash, 0, HASH_SIZE);
    log->last_ts = 0;
    if (index > 0 && index >= log->held) {
        memcpy(log->last_hash, entry_hash_of(raft_log_record(log, index)), HASH_SIZE);
        log->last_ts = entry_ts_of(raft_log_record(log, index));
    }
}

void raft_log_evict(struct raft_log *log, uint64_t upto, uint64_t bytes_max)
{
    while (log->held <= upto && log->held <= log->last && raft_log_held_bytes(log) > bytes_max) {
        struct raft_log_chunk *chunk = log->oldest;
        log->held++;
        chunk->count--;
        if (chunk->count == 0)
            drop_chunk(log, chunk);
    }
}

bool raft_log_knows(const struct raft_log *log, uint64_t index)
{
    return index == 0 || (index >= log->known_from && index <= log->last);
}

uint64_t raft_log_term(const struct raft_log *log, uint64_t index)
{
    assert(raft_log_knows(log, index));
    return index == 0 ? 0 : log->runs[run_of(log, index)].term;
}

uint64_t raft_log_last_term(const struct raft_log *log)
{
    return log->run_count == 0 ? 0 : log->runs[log->run_count - 1].term;
}

uint64_t raft_log_find(const struct raft_log *log, uint64_t index, uint64_t term)
{
    for (uint32_t i = log->run_count; i-- > 0;) {
        const struct raft_log_run *run = &log->runs[i];
        if (run->first > index)
            continue;
        if (run->term <= term)
            return index;
        index = run->first - 1;
    }
    return index < log->known_from && log->known_from > 0 ? log->known_from - 1 : 0;
}

uint64_t raft_log_bytes(const struct raft_log *log, uint64_t first, uint64_t last)
{
    if (first > last)
        return 0;
    if (first < log->held || last > log->last)
        return UINT64_MAX;
    const struct raft_log_slot *begin = slot_at(log, first);
    return slot_at(log, last)->end - (begin->end - begin->size);
}

uint64_t raft_log_held_bytes(const struct raft_log *log)
{
    return raft_log_bytes(log, log->held, log->last);
}

struct span raft_log_record(const struct raft_log *log, uint64_t index)
{
    assert(index >= log->held);
    assert(index <= log->last);
    return SPAN(slot_at(log, index)->at, slot_at(log, index)->size);
}

struct span raft_log_hash(const struct raft_log *log, uint64_t index)
{
    if (index == 0 || index < log->held || index > log->last)
        return (struct span){0};
    return SPAN(entry_hash_of(raft_log_record(log, index)), HASH_SIZE);
}

struct span raft_log_records(const struct raft_log *log, uint64_t first, uint64_t bytes_max,
                             struct bytes *scratch, uint64_t *last)
{
    struct span run = raft_log_record(log, first);
    bool in_scratch = false;
    uint64_t index = first;
    for (; index < log->last; index++) {
        struct span next = raft_log_record(log, index + 1);
        if (run.size + next.size > bytes_max)
            break;
        if (!in_scratch && next.data == run.data + run.size) {
            run.size += next.size;
            continue;
        }
        if (!in_scratch) {
            bytes_clear(scratch);
            bytes_append_span(scratch, run);
            in_scratch = true;
        }
        bytes_append_span(scratch, next);
        run = bytes_span(scratch);
    }
    *last = index;
    return run;
}
