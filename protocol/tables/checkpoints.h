/* checkpoints.h - PURE: the replicated table of checkpoints: for each scope the two newest, who
 * builds the next one, and what of the log they need.
 *
 * A checkpoint is a file with the newest change of each key, made outside of the servers, from
 * which a consumer starts instead of reading the whole log. Here is only where it is and what it
 * contains. Entries change the table (checkpoint_record.h); clients get it as maps
 * (checkpoint_list.h). How holds affect retention is decided in storage/apply/retention.h. */
#ifndef PROTOCOL_TABLES_CHECKPOINTS_H
#define PROTOCOL_TABLES_CHECKPOINTS_H

#include "common/hash.h"
#include "protocol/tables/checkpoint_record.h"
#include "protocol/tables/table.h"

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
    uint8_t short_rows[CHECKPOINTS_MAX * 592]; /* for table_save() */
};

extern const struct table_def checkpoints_table;

/* True if the log still continues the checkpoint. */
static inline bool checkpoint_is_usable(const struct checkpoint *checkpoint, uint64_t first_id)
{
    return checkpoint->id != 0 && checkpoint->id + 1 >= first_id;
}

#endif
