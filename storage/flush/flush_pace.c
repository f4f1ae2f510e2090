#include "storage/flush/flush_pace.h"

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
    if (half_ms == 0 || pace->is_replay)
        return FLUSH_PACE_ALL_BYTES;
    return FLUSH_PACE_ALL_BYTES - paced_bytes * half_ms / (half_ms + now_ms - pace->begun_ms);
}
