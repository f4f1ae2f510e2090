/* flush_pace.h - PURE: limits how many bytes may be queued for the next flush of state.db.
 *
 * A flush of scattered keys can take seconds. If the queue's full capacity were available as soon
 * as a flush begins, fast writers would fill it immediately, and then all writes would stop until
 * the flush ends. So the capacity is released gradually, at a rate that follows from the duration
 * of the previous flush. The rate falls if the running flush takes longer, but never reaches
 * zero.
 *
 * No flush can run while an erasure rewrites state.db, which takes minutes for millions of keys.
 * The changes of that time form a backlog in memory, which has more room. */
#ifndef STORAGE_FLUSH_FLUSH_PACE_H
#define STORAGE_FLUSH_FLUSH_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The initial and the maximum limit of the state thread's queue. work_item.h defines how its bytes
 * are counted. FLUSH_PACE_FIRST_BYTES are available immediately, so moderate loads are never
 * delayed. */
enum { FLUSH_PACE_FIRST_BYTES = 4 << 20, FLUSH_PACE_ALL_BYTES = 48 << 20 };

/* The most room for a backlog, in bytes of memory. */
enum { FLUSH_PACE_BACKLOG_BYTES = 256 << 20 };

/* A zeroed struct is the state before the first flush. */
struct flush_pace {
    uint64_t begun_ms;      /* when the latest flush began */
    uint64_t pause_end_ms;  /* until this time, a snapshot may delay the next flush */
    uint64_t previous_ms;   /* the duration of the last completed flush */
    bool is_cold, was_cold; /* whether the latest and the previous flush read from disk */
    bool is_replay;
    size_t backlog_bytes; /* the room during a rewrite and the flushes after it; otherwise 0 */
    size_t held_bytes;    /* the part of that room that was in use at `begun_ms` */
};

/* Records the start of a rewrite of state.db. The backlog may grow to `room_bytes`, and has
 * `held_bytes` already. */
void flush_pace_begin_backlog(struct flush_pace *pace, uint64_t now_ms, size_t room_bytes,
                              size_t held_bytes);

/* Records that the flush that is about to begin takes `bytes` of a backlog, if there is one. Each
 * flush leaves less room than the one before it, so the backlog ends however fast the writers are.
 */
void flush_pace_shrink_backlog(struct flush_pace *pace, size_t bytes);

/* Records the start of a flush. `is_replay` is true while the node is still applying the log that
 * it found at startup. A replay is not paced, because no writer waits for it, and the node is ready
 * sooner if the full capacity is available. */
void flush_pace_begin(struct flush_pace *pace, uint64_t now_ms, bool is_replay);

/* Records the end of a flush, and sets `pause_end_ms`. Work on a snapshot may delay the next flush
 * by half the duration of the flush that just ended, up to half a second. Without this pause, a
 * snapshot could not finish under full load. */
void flush_pace_end(struct flush_pace *pace, uint64_t now_ms);

/* Records that the running flush has to read its pages from disk. If the previous flush found its
 * pages in the cache, its duration is not a useful estimate, so the running flush is assumed to
 * take at least four seconds. */
void flush_pace_set_cold(struct flush_pace *pace);

/* Returns how many bytes may be queued while a job is running. */
size_t flush_pace_limit(const struct flush_pace *pace, uint64_t now_ms);

#endif
