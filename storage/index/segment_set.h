/* segment_set.h - the segments of the log as the state thread reads them: which segment holds a
 * change id or a log index, its index, and its records.
 *
 * The index of a segment that still grows is in memory (segment_index.h) and is updated with every
 * applied change. The index of a sealed segment is in its .index file; only a summary of it stays
 * in memory. A limited number of index files and segment files is kept open, and the least recently
 * used one is closed first.
 *
 * Where to find what: segment_set_find_id() gives the segment of a change, segment_set_lookup() its
 * index, segment_set_read() the records. Segments are sealed, repaired and deleted by
 * storage/maintenance/. */
#ifndef STORAGE_INDEX_SEGMENT_SET_H
#define STORAGE_INDEX_SEGMENT_SET_H

#include "storage/index/index_lookup.h"
#include "storage/index/index_job.h"
#include "storage/log/recovered.h"

enum { SEGMENT_SET_INDEXES_MAX = 128, SEGMENT_SET_READERS_MAX = 128 };

/* One segment. */
struct segment_handle {
    char *path;
    uint64_t first, last;         /* log indexes; last is UINT64_MAX in the newest segment */
    bool sealed;                  /* the file has left WAL mode */
    bool damaged;                 /* the file differs from what was sealed; see segment_repair.h */
    bool index_damaged;           /* the .index file is corrupt, and is to be rebuilt */
    bool runs_saved;              /* saved_runs.h was checked for it since its last scrub */
    bool indexed;                 /* it has an .index file, and `summary` is read from it */
    uint64_t bytes;               /* size on disk, once it is final and known; else 0 */
    struct index_summary summary; /* if indexed */
    struct segment_index *index;  /* if not indexed; NULL: nothing was applied in it yet */
    struct index_reader *index_reader; /* of the .index file; NULL: not open */
    struct segment *reader;            /* NULL: not open */
    struct segment *writer;            /* from the journal, to seal the segment; NULL: none */
    uint64_t index_used, reader_used;  /* lru_clock when they were last used */
    uint64_t first_ts;                 /* log time of its first change; 0: not read yet */
    uint64_t costly_scan; /* identifies the last scan that gave up its lists; see filter_scan.c */
    struct bytes held;    /* records that are kept in memory; see change_reader.h */
};

struct segment_set {
    struct segment_handle **handles; /* oldest first, without a gap */
    uint32_t count, capacity;
    uint64_t first_id, last_id;   /* changes that are applied and not cut */
    uint64_t applied;             /* log index */
    uint8_t last_hash[HASH_SIZE]; /* change hash at last_id */
    uint8_t cut_hash[HASH_SIZE];  /* change hash at first_id - 1 */
    uint64_t lru_clock;
    uint64_t dropped;   /* counter: segments that were removed */
    uint64_t changed;   /* counter: segments that were found damaged or were replaced */
    uint64_t reindexed; /* counter: corrupt .index files that were replaced */
    struct index_job job;
};

/* Takes the segments that recovery found. A damaged .index file is ignored; the sealer writes a new
 * one. ERR_VERSION, ERR_IO. */
MUST_USE enum err segment_set_open(struct segment_set *segments, const struct recovered *found);
void segment_set_close(struct segment_set *segments);

/* Adds the newest segment, which begins at log index `first`. Copies the path. */
void segment_set_add(struct segment_set *segments, const char *path, uint64_t first);
/* Removes a segment whose file was deleted, and those after it. None of their entries was
 * applied. */
void segment_set_remove(struct segment_set *segments, const char *path);

/* ---- applied changes ------------------------------------------------------------------------- */

/* Begins the changes of an applied entry. `*index` is the index in memory that they are added to;
 * NULL: the segment has an .index file already. ERR_CORRUPT: the changes do not follow the last
 * one. */
MUST_USE enum err segment_set_begin_changes(struct segment_set *segments,
                                            const struct effect *effect,
                                            struct segment_index **index);
void segment_set_add_change(struct segment_set *segments, struct segment_index *index,
                            const struct effect_changes *changes);

/* Adds all changes of an applied entry. ERR_CORRUPT: they do not follow the last one, or the effect
 * is damaged. */
MUST_USE enum err segment_set_add_changes(struct segment_set *segments,
                                          const struct effect *effect);

/* Everything up to log index `index` is applied. */
void segment_set_advance(struct segment_set *segments, uint64_t index);

/* Hides the changes below `first_id`. ERR_CORRUPT: the change before it has another hash here. */
MUST_USE enum err segment_set_cut(struct segment_set *segments, uint64_t first_id,
                                  const uint8_t cut_hash[HASH_SIZE]);
/* Removes the oldest segment, whose file is to be deleted. */
void segment_set_remove_oldest(struct segment_set *segments);

/* ---- which segment --------------------------------------------------------------------------- */

/* Position of the segment that holds a change id, or would get it as its next one. */
uint32_t segment_set_slot_of_id(const struct segment_set *segments, uint64_t id);

/* Lends the segment that holds a log index, or an applied change; NULL: none does. */
struct segment_handle *segment_set_find(struct segment_set *segments, uint64_t index);
struct segment_handle *segment_set_find_id(struct segment_set *segments, uint64_t id);

/* The applied changes of a segment are first..next - 1; both are equal if it has none. */
void segment_set_ids(const struct segment_set *segments, const struct segment_handle *handle,
                     uint64_t *first, uint64_t *next);

/* The oldest segment without an .index file; NULL: all have one. */
struct segment_handle *segment_set_first_unindexed(struct segment_set *segments);
/* The number of segments that the sealer could index now. */
uint32_t segment_set_count_unindexed(struct segment_set *segments);
/* True if the segment is full and all of it is applied. */
bool segment_set_is_complete(const struct segment_set *segments,
                             const struct segment_handle *handle);

/* The size on disk of a segment with its WAL and its index, and of all segments. */
uint64_t segment_set_bytes_of(struct segment_handle *handle);
uint64_t segment_set_bytes(struct segment_set *segments);

/* ---- reading --------------------------------------------------------------------------------- */

/* Lends the index of a segment until the next call. ERR_CORRUPT, ERR_VERSION, ERR_IO. */
MUST_USE enum err segment_set_lookup(struct segment_set *segments, struct segment_handle *handle,
                                     struct index_lookup *lookup);

/* Lends the log times that are in memory: those of *first_id and of every
 * SEGMENT_INDEX_TIME_INTERVAL-th change after it, as uint64_t. Empty: there are none. */
struct span segment_set_times(const struct segment_handle *handle, uint64_t *first_id);

/* Appends whole, checked records from..to, as many as fit into bytes_max and are in the same
 * segment, but at least one.
 * ERR_NOT_FOUND: `from` is after the end of the log.
 * ERR_TRUNCATED: `from` was cut.
 * ERR_CORRUPT:   a record is damaged.  ERR_IO. */
MUST_USE enum err segment_set_read(struct segment_set *segments, uint64_t from, uint64_t to,
                                   size_t bytes_max, struct bytes *out);

/* Gives what the first entry of a segment follows; see segment_base(). */
MUST_USE enum err segment_set_base(struct segment_set *segments, struct segment_handle *handle,
                                   struct segment_base *base);

/* Copies the hash of an applied change; zeros at 0. ERR_NOT_FOUND, ERR_CORRUPT. */
MUST_USE enum err segment_set_hash(struct segment_set *segments, uint64_t id,
                                   uint8_t hash[HASH_SIZE]);

/* ---- sealing --------------------------------------------------------------------------------- */

/* Closes the reader of a segment: its file cannot leave WAL mode while it is open. */
void segment_set_close_reader(struct segment_handle *handle);

/* Closes the reader and the .index file of a segment, and frees its held records. They are read
 * again when they are needed. */
void segment_set_release(struct segment_handle *handle);

/* Takes the writing connection of a segment from the journal. False: there is no such segment. */
bool segment_set_take_writer(struct segment_set *segments, struct segment *segment);

/* Frees the indexes in memory, so that a rebuild can start again. */
void segment_set_drop_memory_indexes(struct segment_set *segments);

/* Lends the index in memory of a segment that has no .index file; creates it where missing. */
struct segment_index *segment_set_memory_index(struct segment_set *segments,
                                               struct segment_handle *handle);

/* The .index file is written and `summary` is set: moves the index in memory to `unused`, which the
 * caller closes. */
void segment_set_mark_indexed(struct segment_handle *handle, struct segment_index *unused);

#endif
