/* state_source.h - looks up the data that the apply thread needs but does not keep in memory: the
 * outcomes of earlier requests, and the newest change of each key and tag.
 *
 * The newest outcomes are in memory until state.db has them. All reads between two calls of
 * state_source_end() share one transaction: SQLite then locks the file once and keeps its page
 * cache between the reads. */
#ifndef STORAGE_STATE_STATE_SOURCE_H
#define STORAGE_STATE_STATE_SOURCE_H

#include "storage/apply/apply.h"
#include "storage/apply/pending_outcomes.h"
#include "storage/state/state_load.h"

struct state_source {
    struct pending_outcomes pending;
    struct state state; /* read only */
    sqlite3_stmt *begin, *commit;
    bool is_reading;
    uint64_t key_reads;
    uint64_t began_us, reads_before; /* at the start of the read transaction */
    uint64_t slow_us;                /* when reads of keys last seemed to wait for the disk */
    /* Points to the filter in struct apply that tells which keys may be private (private_keys.h).
     * An incremental scan of state.db fills the filter. NULL once the scan has ended. */
    struct private_keys *private_keys;
    struct private_scan scan;
    uint64_t scan_rows; /* the number of rows for the scan's next step */
};

/* Opens HOME/state.db and loads `apply` from it. `apply` is borrowed until the source is closed.
 * Returns the errors of state_load(). */
MUST_USE enum err state_source_open(struct state_source *source, const char *home,
                                    struct apply *apply);
void state_source_close(struct state_source *source);

/* Returns the callbacks through which the code that applies entries reads this source. They return
 * the errors of state_load_outcome() and state_load_key(). */
struct apply_source state_source_for_apply(struct state_source *source);

/* Ends the read transaction, if there is one. An open transaction blocks checkpoints, and does not
 * see later writes. If the transaction looked up whether keys are private, this call also advances
 * the scan for private keys. */
MUST_USE enum err state_source_end(struct state_source *source);

/* Records that the api process has asked whether certain keys are private, so that the next
 * state_source_end() advances the scan. Such requests drive the scan because a complete filter lets
 * the api avoid most of them. Returns the errors of store_step(). */
MUST_USE enum err state_source_note_lookup(struct state_source *source);

#endif
