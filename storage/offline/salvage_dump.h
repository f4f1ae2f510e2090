/* salvage_dump.h - turns log records, some of which are missing, into the changes of a dump.
 *
 * As long as nothing is missing, apply computes id, time and hash of each change, as it once did.
 * After a gap they come from salvage_ids.h; a change that is not found there is written without id.
 * Changes in the gap that are the newest of their key come from salvage_keys.h. */
#ifndef STORAGE_OFFLINE_SALVAGE_DUMP_H
#define STORAGE_OFFLINE_SALVAGE_DUMP_H

#include "protocol/export/dump_format.h"
#include "storage/apply/apply.h"
#include "storage/offline/salvage_ids.h"
#include "storage/offline/salvage_keys.h"

#include <stdio.h>

struct salvage_dump {
    FILE *out;
    const struct dump_format *format;
    struct salvage_ids *ids;   /* lent */
    struct salvage_keys *keys; /* lent */
    bool exact;                /* `apply` has taken every record up to the last one */
    bool from_state;           /* `apply` was loaded from state.db */
    struct apply apply;
    struct pending_outcomes pending;
    struct outcomes seen; /* txids of writes after a gap, to find duplicates */
    struct bytes effects, text;
    struct bytes without_id_ts; /* log times of changes that were written without id, rising */
    uint8_t hash[HASH_SIZE];    /* change hash at last_id, if has_hash */
    bool has_hash, failed;      /* failed: `out` could not be written */
    bool has_warned;            /* see dump_mode.h */
    uint64_t last_index;        /* of the last record */
    uint64_t records, changes, without_id, without_hash; /* counters */
    uint64_t no_effect;         /* counter: entries that were refused or are duplicates */
    uint64_t first_id, last_id; /* of the changes written so far; 0: none */
    uint64_t missing_records, missing_changes; /* counters */
    uint64_t kept;                             /* counter: changes that only state.db has */
};

/* `ids`, `keys` and `out` are lent until salvage_dump_close. */
void salvage_dump_open(struct salvage_dump *dump, struct salvage_ids *ids,
                       struct salvage_keys *keys, const struct dump_format *format, FILE *out);
void salvage_dump_close(struct salvage_dump *dump);

/* Writes the changes of the next record. Its index is above that of the one before. */
void salvage_dump_record(struct salvage_dump *dump, struct span record);

/* After the last record: writes what state.db has beyond it, and the end of the dump. */
void salvage_dump_end(struct salvage_dump *dump);

#endif
