/* salvage_ids.h - finds the change ids of a log entry in the files beside the log.
 *
 * salvage needs them where earlier entries are missing, so that apply cannot compute them. They are
 * in the .index of each sealed segment and in the outcomes and saved runs of state.db. Only what
 * passes its checksum is used. */
#ifndef STORAGE_OFFLINE_SALVAGE_IDS_H
#define STORAGE_OFFLINE_SALVAGE_IDS_H

#include "storage/index/index_reader.h"
#include "storage/index/index_remains.h"
#include "storage/keys/past_values.h"
#include "storage/state/state.h"
#include "storage/state/state_load.h"

struct salvage_ids {
    struct salvage_index {
        char *path; /* of the segment */
        struct index_summary summary;
        bool is_corrupt; /* apart from the summary */
    } *indexes;
    uint32_t count;
    uint32_t loaded; /* slot + 1 of the index that is loaded; 0: none */
    struct segment_index index;
    char *home; /* directory of `state`; NULL: none */
    struct state state;
    struct apply_mark mark; /* of `state` */
    struct past_base base;  /* of `state` */
    bool is_state_checked, is_state_intact;
    struct index_remains remains; /* of all corrupt .index files */
    struct index_remains saved;   /* the saved runs of the log entries saved_first..saved_last */
    uint64_t saved_first, saved_last;
    struct salvage_state { /* every state.db: that of a snapshot has outcomes that `state` lacks */
        struct state state;
        uint64_t index, last_id; /* of its mark */
        struct salvage_state *next;
    } *states;
};

enum salvage_id_result {
    SALVAGE_ID_FOUND,     /* *id is that of the first change */
    SALVAGE_ID_NO_EFFECT, /* the entry was refused, or is a duplicate */
    SALVAGE_ID_UNKNOWN,
};

void salvage_ids_close(struct salvage_ids *ids);

/* Adds the .index beside a segment, as far as it can be read. */
void salvage_ids_add_index(struct salvage_ids *ids, const char *segment_path);

/* Adds the state.db of a directory, if it can be read. The newest one becomes `state`. */
void salvage_ids_add_state(struct salvage_ids *ids, const char *home);

/* On entry, *id is the id after the last change that was found. */
enum salvage_id_result salvage_ids_find(struct salvage_ids *ids, uint64_t log_index, uint64_t *id);

/* Returns true if state.db would have the outcome of this entry, and has none. */
bool salvage_ids_lacks_outcome(struct salvage_ids *ids, const struct entry *entry);

/* Returns true if state.db passes all checks, so that no row is hidden by corruption. */
bool salvage_ids_has_intact_state(struct salvage_ids *ids);

/* Returns true if the key was deleted after the change `id`, and that deletion has been forgotten.
 * A free page of state.db can still contain the change. */
bool salvage_ids_is_forgotten(struct salvage_ids *ids, struct span key, uint64_t id);

/* Copies the change hash at an id; false: unknown. */
bool salvage_ids_hash(struct salvage_ids *ids, uint64_t id, uint8_t hash[HASH_SIZE]);

#endif
