/* flush_pace.h - PURE: how much may wait for the next flush of state.db.
 *
 * A flush of scattered keys can take seconds. If all the room were available as soon as it begins,
 * fast writers would fill it immediately, and then all writes would stop until the flush ends. So
 * the room is released gradually, at a rate that follows from the duration of the previous flush.
 * The rate falls if this flush takes longer, but never reaches zero. */
#ifndef STORAGE_FLUSH_FLUSH_PACE_H
#define STORAGE_FLUSH_FLUSH_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In bytes as the state thread's queue counts them (work_item.h). The first part is available
 * immediately, so moderate loads are never delayed. */
enum { FLUSH_PACE_FIRST_BYTES = 4 << 20, FLUSH_PACE_ALL_BYTES = 48 << 20 };

/* Zeroed, it has seen no flush. */
struct flush_pace {
    uint64_t begun_ms;      /* of the latest flush */
    uint64_t pause_end_ms;  /* see flush_pace_end() */
    uint64_t previous_ms;   /* how long the last complete one took */
    bool is_cold, was_cold; /* the latest flush reads from the disk; the one before it did */
    bool is_replay;
};

/* `is_replay`: the node is still applying the log that it found at its start. No writer waits for
 * that, and the node is ready sooner if all the room is available. */
void flush_pace_begin(struct flush_pace *pace, uint64_t now_ms, bool is_replay);

/* Sets `pause_end_ms`: other work may delay the next flush for half as long as this one took, but
 * at most half a second. A snapshot needs this share of the time to finish under full load. */
void flush_pace_end(struct flush_pace *pace, uint64_t now_ms);

/* The running flush has to read its pages from the disk. If the previous one did not, its duration
 * says nothing, and a long one is assumed. */
void flush_pace_set_cold(struct flush_pace *pace);

/* Returns the bytes that may wait while a flush, or a checkpoint after it, is running. */
size_t flush_pace_limit(const struct flush_pace *pace, uint64_t now_ms);

#endif
