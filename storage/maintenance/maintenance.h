/* maintenance.h - background work of the state thread: it seals full segments, deletes those that
 * were cut, checks all stored bytes again and again, and repairs damaged segments.
 *
 * Each call is one short step, so that reads are served in between. Work on a whole index is left
 * to an index job, and no step runs until that has ended. Nothing is sent from here: see
 * state_thread.c. */
#ifndef STORAGE_MAINTENANCE_MAINTENANCE_H
#define STORAGE_MAINTENANCE_MAINTENANCE_H

#include "storage/maintenance/index_repair.h"
#include "storage/maintenance/key_reindex.h"
#include "storage/maintenance/low_disk.h"
#include "storage/maintenance/scrub.h"
#include "storage/maintenance/sealer.h"
#include "storage/maintenance/segment_purge.h"
#include "storage/maintenance/segment_repair.h"
#include "storage/maintenance/value_repair.h"
#include "storage/state/state_shrink.h"
#include "storage/flush/state_writer.h"

/* In each round the state thread takes some items from its queue, then does one step of work, such
 * as a slice of the digest of a file. No step runs during a flush, so the next flush waits for
 * some. A full segment without its .index occupies memory, and time at the next start. */
enum {
    MAINTENANCE_ROUND_ITEMS = 16,
    MAINTENANCE_STEPS_MIN = 16,        /* between two flushes */
    MAINTENANCE_STEP_BYTES = 64 << 10, /* of a file that one step reads, at least */
};

/* Above these the work is urgent. */
enum { MAINTENANCE_UNSEALED_MAX = 1 };
/* With this many segments to seal, writes wait for the index job. */
enum { MAINTENANCE_UNSEALED_LIMIT = 3 };
#define MAINTENANCE_QUEUE_BYTES_MAX ((size_t)4 << 20)

/* True: this thread must not yield the processor. `files` wait to be sealed, and `bytes` in the
 * queue. */
bool maintenance_is_urgent(uint32_t files, size_t bytes);

/* The steps that may delay the next flush, after one of `taken` bytes. While files wait to be
 * sealed or deleted, the steps read twice as many bytes, so that the files cannot become more and
 * more. */
uint32_t maintenance_steps(uint32_t files, uint64_t taken);

/* The same for a flush of `buffer`, while `unsealed` files wait to be sealed and `trimmed` ones to
 * be deleted. The work of a trim grows with the keys and tags, however small their changes are. It
 * gets twice the steps that trimming this buffer will take, so no writer can outrun it. The same
 * holds for the removal of forgotten deletions, while `is_forgetting`. */
uint32_t maintenance_steps_for_buffer(uint32_t unsealed, uint32_t trimmed, bool is_forgetting,
                                      const struct state_buffer *buffer);

struct maintenance {
    struct sealer sealer;
    struct scrub scrub;
    struct segment_repair repair;
    struct index_repair indexes;
    struct value_repair values;
    struct segment_purge purge;
    struct key_reindex reindex;
    struct low_disk low_disk;
    uint64_t removed_id; /* the rows of deletions up to this id are removed */
    uint64_t remove_not_before_ms;
    enum state_shrink shrink;
    bool has_removed;        /* rows of deletions, since the free pages were counted */
    uint64_t shrink_flushes; /* the flushes of the writer at that time */
};

/* `spare_bytes` must stay free on the disk beside a segment that is rebuilt. */
void maintenance_open(struct maintenance *maintenance, uint64_t spare_bytes);
void maintenance_close(struct maintenance *maintenance);

/* Does the most urgent step; *worked: there was one. ERR_IO: the disk refused, or there is damage
 * that only the next start can repair. */
MUST_USE enum err maintenance_work(struct maintenance *maintenance, struct segment_set *segments,
                                   struct state_writer *writer, uint64_t now_ms, bool *worked);

/* A read met damage: logs `event`, and checks everything at once. */
void maintenance_scrub_now(struct maintenance *maintenance, const char *event, uint64_t where);

/* The same for a damaged log entry. ERR_IO: the entry is not in state.db yet and its segment is
 * sealed, so the state cannot be completed. The next start continues without a state
 * (state_damage.h). */
MUST_USE enum err maintenance_entry_damaged(struct maintenance *maintenance,
                                            struct segment_set *segments,
                                            const struct state_writer *writer, uint64_t index);

/* The file at `path` is about to be removed: ends the work on it. */
void maintenance_forget_file(struct maintenance *maintenance, const char *path);

/* Adds log entries of another server to the segment under repair, and returns the range of entries
 * that it needs next; 0 and 0: none. ERR_IO. */
MUST_USE enum err maintenance_continue_repair(struct maintenance *maintenance,
                                              struct segment_set *segments, struct span entries,
                                              uint64_t now_ms, uint64_t *from, uint64_t *to);

#endif
