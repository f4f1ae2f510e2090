/* current_index.h - builds the index (tag_index.h) with which read_current.h finds the current
 * values whose changes were trimmed, and drops it when it is out of date.
 *
 * The first query starts one pass over all keys, which runs in short steps and serves all tenants.
 * The complete index has every key whose newest change is at most `head`. Later changes are found
 * in the log, so the index is valid until a trim passes `head`. During the pass, and for a short
 * time after it, applied changes are added too, so that frequent trims cannot keep queries from
 * being answered. At other times, writes do not touch the index.
 *
 * A new history and an installed snapshot restart the process, and so drop the index too. */
#ifndef STORAGE_READS_CURRENT_INDEX_H
#define STORAGE_READS_CURRENT_INDEX_H

#include "storage/flush/state_writer.h"
#include "storage/keys/tag_index.h"

/* The owner sets the first three members, and zeroes the others. */
struct current_index {
    struct state_writer *writer;
    const struct segment_set *segments;
    uint64_t low_bytes; /* no index is kept while less disk space than this is free */
    struct tag_index tags;
    uint64_t head, erasure_ts;
    uint64_t start_id;        /* the pass adds the changes up to this one */
    uint64_t follow_until_ms; /* applied changes are added until then */
    struct bytes after;       /* the pass continues after this key */
    bool is_complete;
    enum err failure; /* what queries get until `retry_ms`, after the index has failed */
    uint64_t retry_ms;
};

/* Drops the index. The struct can be used again. */
void current_index_close(struct current_index *index);

/* Starts the pass unless there is an index. Returns ERR_NOSPACE if the disk is low, ERR_CORRUPT if
 * the last pass has met a corrupt key, or ERR_BUSY if the index has just failed otherwise. */
MUST_USE enum err current_index_request(struct current_index *index, uint64_t now_ms);

static inline bool current_index_is_building(const struct current_index *index)
{
    return tag_index_is_open(&index->tags) && !index->is_complete;
}

/* Continues the pass for a few milliseconds. Returns false if it has mostly met keys that were
 * written since it began; it must then continue without a rest, or writers could stay ahead of it.
 */
bool current_index_step(struct current_index *index, uint64_t now_ms);

/* Call this after the effects were added to the state, and the log was trimmed accordingly. */
void current_index_on_applied(struct current_index *index, struct span effects, uint64_t now_ms);

/* Drops the index if the disk is low. Call it periodically. */
void current_index_check_disk(struct current_index *index, uint64_t now_ms);

/* Drops the index after an error of tag_index.h, and sets `failure`. */
void current_index_fail(struct current_index *index, enum err err, uint64_t now_ms);

#endif
