/* state_check.h - reads all of a state.db in small slices, and finds damaged rows.
 *
 * Each row is compared with its checksum (S6), and the keys of the collection also with the index
 * in which SQLite finds them. When slices are read, and what follows from damage, is up to the
 * caller.
 *
 * Looking up each row in the index, and each key in the table, would read two random pages for each
 * key. So each tree is searched only for its own entries, and the trees are compared by a sum. If
 * the sums differ, a key may just have been removed meanwhile, and the lookups decide. */
#ifndef STORAGE_STATE_STATE_CHECK_H
#define STORAGE_STATE_STATE_CHECK_H

#include "storage/state/departures.h"

enum state_check_phase {
    STATE_CHECK_OUTCOMES,
    STATE_CHECK_TAGS,
    STATE_CHECK_KEYS,       /* the rows of the collection, in the order of the file */
    STATE_CHECK_KEY_INDEX,  /* its keys, in the order of their index */
    STATE_CHECK_TOMBSTONES, /* the same two for the table of tombstones.h */
    STATE_CHECK_TOMBSTONE_INDEX,
    STATE_CHECK_VALUE_REFS, /* the list of values that are in the log (log_values.h) */
    STATE_CHECK_KEY_TABLES, /* those of key_tables.h; `index` is the number of the table */
    STATE_CHECK_DEPARTURES,
};

/* Zeroed: at the beginning. */
struct state_check {
    /* The file does not change meanwhile. Then no row is searched for, which is faster, but may
     * miss a flipped bit in the inner pages of a tree. */
    bool at_rest;
    uint64_t first_index; /* of the log: a reference to an earlier entry is damage (value_ref.h) */
    enum state_check_phase phase;
    uint64_t index;      /* log index of the next outcome, or of the reference read last */
    uint64_t rowid;      /* of the row read last; 0: none */
    struct bytes text;   /* the tag or key read last; empty: none */
    uint64_t sum;        /* over keys and their row ids; 0 after both phases */
    uint64_t last_rowid; /* where the walk of the rows ends */
    bool is_crossed;     /* the sums differed, so rows and index are compared one by one */
    struct departures_walk departures;
};

void state_check_close(struct state_check *check);

/* Reads one slice. *done: it was the last one, and the next call begins again. ERR_CORRUPT: a row
 * is damaged. ERR_IO. */
MUST_USE enum err state_check_step(struct state_check *check, struct state *state, bool *done);

/* Reads a whole file, in the thorough way. Errors: the same. */
MUST_USE enum err state_check_file(const char *path);

#endif
