#include "storage/flush/flush_pace.h"

#include "common/bytes.h"

/* The room is released at this rate at first, and ever more slowly as it runs out. */
static size_t backlog_limit(const struct flush_pace *pace, uint64_t now_ms)
{
    enum { BYTES_PER_MS = 4 << 10 };
    uint64_t room = pace->backlog_bytes - pace->held_bytes;
    uint64_t withheld = room * room / (room + 1 + (now_ms - pace->begun_ms) * BYTES_PER_MS);
    return FLUSH_PACE_FIRST_BYTES + pace->backlog_bytes - withheld;
}

void flush_pace_begin_backlog(struct flush_pace *pace, uint64_t now_ms, size_t room_bytes,
                              size_t held_bytes)
{
    pace->begun_ms = now_ms;
    pace->backlog_bytes = room_bytes;
    pace->held_bytes = min_u64(held_bytes, room_bytes);
}

/* The memory of the running flush is in use too, so the new room is at most 3/8 of the largest. */
void flush_pace_shrink_backlog(struct flush_pace *pace, size_t bytes)
{
    if (pace->backlog_bytes == 0)
        return;
    size_t room = min_u64(min_u64(bytes, pace->backlog_bytes), FLUSH_PACE_BACKLOG_BYTES / 2);
    pace->backlog_bytes = room > 2 * FLUSH_PACE_FIRST_BYTES ? room / 4 * 3 : 0;
    pace->held_bytes = pace->previous_ms = 0; /* a larger flush says nothing about this one */
}

void flush_pace_begin(struct flush_pace *pace, uint64_t now_ms, bool is_replay)
{
    pace->begun_ms = now_ms;
    pace->is_replay = is_replay;
    pace->was_cold = pace->is_cold;
    pace->is_cold = false;
}

void flush_pace_end(struct flush_pace *pace, uint64_t now_ms)
{
    enum { PAUSE_MS_MAX = 500 };
    pace->previous_ms = now_ms - pace->begun_ms;
    uint64_t half_ms = pace->previous_ms / 2;
    pace->pause_end_ms = now_ms + (half_ms < PAUSE_MS_MAX ? half_ms : PAUSE_MS_MAX);
}

void flush_pace_set_cold(struct flush_pace *pace)
{
    enum { COLD_MS = 4000 };
    if (!pace->is_cold && !pace->was_cold && pace->previous_ms < COLD_MS)
        pace->previous_ms = COLD_MS;
    pace->is_cold = true;
}

/* The limit rises with the time since the flush began. When the flush has run as long as the
 * previous one, two thirds of `paced_bytes` are available, which is about one full state buffer. */
size_t flush_pace_limit(const struct flush_pace *pace, uint64_t now_ms)
{
    const uint64_t paced_bytes = FLUSH_PACE_ALL_BYTES - FLUSH_PACE_FIRST_BYTES;
    uint64_t half_ms = pace->previous_ms / 2;
    if (pace->backlog_bytes > 0)
        return backlog_limit(pace, now_ms);
    if (half_ms == 0 || pace->is_replay)
        return FLUSH_PACE_ALL_BYTES;
    return FLUSH_PACE_ALL_BYTES - paced_bytes * half_ms / (half_ms + now_ms - pace->begun_ms);
}
