/* state_source.h - answers what apply asks for and does not keep: earlier outcomes, and the newest
 * change of each key and tag.
 *
 * The newest outcomes are in memory until state.db has them. All reads between two calls of
 * state_source_end() share one transaction: SQLite then locks the file once and keeps its pages. */
#ifndef STORAGE_STATE_STATE_SOURCE_H
#define STORAGE_STATE_STATE_SOURCE_H

#include "storage/apply/apply.h"
#include "storage/apply/pending_outcomes.h"
#include "storage/state/state.h"

struct state_source {
    struct pending_outcomes pending;
    struct state state; /* read only */
    sqlite3_stmt *begin, *commit;
    bool is_reading;
    uint64_t key_reads;
    struct private_keys *private_keys; /* those of apply; NULL when the scan for them has ended */
    struct bytes scan_from;            /* the next key of that scan */
    uint64_t scan_rows;                /* the size of its next step */
};

/* Opens HOME/state.db and fills `apply` from it, which stays borrowed. Errors: state_load(). */
MUST_USE enum err state_source_open(struct state_source *source, const char *home,
                                    struct apply *apply);
void state_source_close(struct state_source *source);

/* For calls of apply; its errors are those of state_load_outcome() and state_load_key(). */
struct apply_source state_source_for_apply(struct state_source *source);

/* Ends the transaction, if there is one. It keeps the file from being checkpointed, and hides what
 * was written after it began. Reads of private marks also advance the scan for private keys here.
 */
MUST_USE enum err state_source_end(struct state_source *source);

/* Advances the scan for private keys at the next state_source_end, because the api has asked for
 * marks that a complete filter would tell it. Returns the errors of a read. */
MUST_USE enum err state_source_note_lookup(struct state_source *source);

#endif
