/* checkpoints.h - PURE: the replicated table of checkpoints. For each scope it records the two
 * newest checkpoints, the builder of the next checkpoint, and the part of the log that these
 * checkpoints need.
 *
 * A checkpoint is a file with the newest change of each key in a scope (a tag, the tags below a
 * path, or everything). It is built outside the servers, and a consumer loads it instead of reading
 * the whole log. The table stores only the file's location and metadata. Log entries change the
 * table (checkpoint_record.h), and checkpoint_list.h encodes it for clients. A scope can hold part
 * of the log, that is, protect it from trimming; see storage/apply/retention.h. */
#ifndef PROTOCOL_TABLES_CHECKPOINTS_H
#define PROTOCOL_TABLES_CHECKPOINTS_H

#include "common/hash.h"
#include "protocol/tables/checkpoint_record.h"
#include "protocol/tables/table.h"

enum { CHECKPOINTS_MAX = 64 };

/* Strings are padded with zeros. A string of the maximum length has no terminating NUL. */
struct checkpoint {
    char by[CHECKPOINT_NAME_MAX], url[CHECKPOINT_URL_MAX];
    uint8_t sha256[32];      /* the digest of the file */
    uint8_t hash[HASH_SIZE]; /* change hash at `id` */
    /* The file contains the state as of the change with this id. The id is 0 if this struct
     * describes no checkpoint. */
    uint64_t id;
    uint64_t newest; /* the newest change of the scope up to `id` */
    uint64_t time;   /* the log time at which the checkpoint was added to the table */
    uint64_t bytes, rows;
};

struct checkpoint_scope {
    char name[CHECKPOINT_SCOPE_MAX];
    char by[CHECKPOINT_NAME_MAX]; /* the name of the current builder */
    /* The build in progress covers the changes up to `build_id`, and other builders wait until log
     * time `build_until`. Both are 0 if there is no build. */
    uint64_t build_id, build_until;
    /* The log is retained from change `hold_from` on, until log time `hold_until`. */
    uint64_t hold_from, hold_until;
    struct checkpoint newest, older;
};

/* Sorted by name; unused rows are zero. */
struct checkpoints {
    struct checkpoint_scope at[CHECKPOINTS_MAX];
    uint64_t count;
    uint8_t short_rows[CHECKPOINTS_MAX * 592]; /* a buffer for table_save() */
};

extern const struct table_def checkpoints_table;

/* Removes the checkpoints and builds of all scopes but `*`, and keeps their holds. Before feature
 * level 16, these kept the keys that had lost their tags. Returns true if there is such a scope. */
bool checkpoints_drop_of_tags(struct checkpoints *table);

/* Returns true if the checkpoint exists and the log still has every change after it. */
static inline bool checkpoint_is_usable(const struct checkpoint *checkpoint, uint64_t first_id)
{
    return checkpoint->id != 0 && checkpoint->id + 1 >= first_id;
}

#endif
