/* checkpoints.h - PURE: the replicated table of checkpoints: for each scope the two newest, who
 * builds the next one, and what of the log they need.
 *
 * A checkpoint is a file with the newest change of each key, made outside of the servers, from
 * which a consumer starts instead of reading the whole log. Here is only where it is and what it
 * contains. Entries change the table (checkpoint_record.h); clients get it as maps
 * (checkpoint_list.h). How holds affect retention is decided in storage/apply/retention.h. */
#ifndef PROTOCOL_TABLES_CHECKPOINTS_H
#define PROTOCOL_TABLES_CHECKPOINTS_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/hash.h"
#include "protocol/tables/checkpoint_record.h"
#include "protocol/tables/named_table.h"

enum { CHECKPOINTS_MAX = 64 };

/* Texts are padded with zeros, and have no NUL if they are as long as allowed. */
struct checkpoint {
    char by[CHECKPOINT_NAME_MAX], url[CHECKPOINT_URL_MAX];
    uint8_t sha256[32];      /* of the file */
    uint8_t hash[HASH_SIZE]; /* change hash at `id` */
    uint64_t id;             /* the state as of this change; 0: there is no checkpoint */
    uint64_t newest;         /* the newest change of the scope up to `id` */
    uint64_t time;           /* log time at which it was listed */
    uint64_t bytes, rows;
};

struct checkpoint_scope {
    char name[CHECKPOINT_SCOPE_MAX];
    char by[CHECKPOINT_NAME_MAX]; /* who builds */
    uint64_t build_id,
        build_until; /* up to which change; others wait until this log time; 0: nobody */
    uint64_t hold_from, hold_until; /* the first change still needed, until this log time */
    struct checkpoint newest, older;
};

/* Sorted by name; unused rows are zero. */
struct checkpoints {
    struct checkpoint_scope at[CHECKPOINTS_MAX];
    uint64_t count;
};

enum { CHECKPOINTS_SAVED_MAX = CHECKPOINTS_MAX * sizeof(struct checkpoint_scope) };

/* Applies the body of an entry. On an error nothing changes.
 * ERR_BAD_REQUEST, ERR_LIMIT: as checkpoint_record_decode(); ERR_LIMIT also: the table is full.
 * ERR_AHEAD: no change has this id yet.
 * ERR_HISTORY: the checkpoint was made of another history of the log.
 * ERR_PRECONDITION: somebody else builds this scope, nobody does, or a newer one is listed.
 * ERR_NOT_FOUND: there is no such scope or checkpoint. */
MUST_USE enum err checkpoints_change(struct checkpoints *table, struct span body,
                                     const struct named_table_log *log);

/* A constant sentence about an error that checkpoints_change reports but checkpoint_record_decode
 * does not; NULL: there is none. */
const char *checkpoints_explain(enum err err);

/* The first change that a checkpoint, or one that is being built, needs at log time `ts`; 0: none
 * does. What needs changes below `first_id` has lost them, and keeps nothing. */
uint64_t checkpoints_floor(const struct checkpoints *table, uint64_t ts, uint64_t first_id);

/* True if the log still continues the checkpoint. */
static inline bool checkpoint_is_usable(const struct checkpoint *checkpoint, uint64_t first_id)
{
    return checkpoint->id != 0 && checkpoint->id + 1 >= first_id;
}

/* Encodes the table, for other processes and for disk, and back. ERR_BAD_MESSAGE: not such bytes.
 */
struct span checkpoints_save(const struct checkpoints *table); /* lends the rows */
MUST_USE enum err checkpoints_load(struct span saved, struct checkpoints *table);

#endif
