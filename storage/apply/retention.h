/* retention.h - PURE: decides how much of the oldest log is removed, and encodes the decision.
 *
 * retention_compute() decides. The leader calls it with facts that differ between nodes: its clock,
 * the bytes on its disk, how far the others are. The decision becomes a log entry, and what that
 * entry does is the same on every node. The facts are collected by retention_plan.h; the files are
 * deleted by segment_purge.h. */
#ifndef STORAGE_APPLY_RETENTION_H
#define STORAGE_APPLY_RETENTION_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/hash.h"
#include "protocol/tables/erasure.h"
#include "protocol/tables/settings.h"

/* The body of an ENTRY_CUT. */
struct retention_cut {
    uint64_t first_id;       /* changes below are removed for every reader */
    uint64_t keep_index;     /* log entries from here on are kept, for servers that lack them */
    uint64_t settings_index; /* apply_mark.settings_index when it was decided; if settings, holders,
                                rules or clients have changed since, the cut has no effect */
    uint8_t hash[HASH_SIZE]; /* change hash at first_id - 1 */
    bool by_bytes; /* overrides holds, for max_bytes or an erasure; from feature level 2 on */
    uint64_t forgotten_id; /* the new apply_mark.forgotten_id, or 0; from feature level 4 on */
};

/* by_bytes is one more byte, and forgotten_id eight more after that, if they are needed. */
enum { RETENTION_CUT_SIZE = 24 + HASH_SIZE, RETENTION_CUT_SIZE_MAX = RETENTION_CUT_SIZE + 9 };

void retention_encode(const struct retention_cut *cut, struct bytes *out);
/* ERR_BAD_MESSAGE: not such bytes. */
MUST_USE enum err retention_decode(struct span body, struct retention_cut *cut);

/* A complete, sealed segment. */
struct retention_segment {
    uint64_t last_index, next_id, bytes;
};

struct retention_facts {
    const struct settings *settings;
    uint64_t first_id, last_id; /* first change kept now, newest change */
    uint64_t hold_id;           /* the first change that a holder or checkpoint needs; 0: none */
    uint64_t rule_id;           /* the first change that the rule of a tag keeps; 0: none */
    uint64_t keep_index;        /* of the last cut */
    uint64_t young_id;          /* first change that is younger than min_age_s, if that is set */
    uint64_t last_index;        /* of the log, as reported by consensus */
    uint64_t live_index;        /* all servers that respond have the log up to here */
    uint64_t down_index;        /* the same for those that do not respond, as far as is known */
    uint64_t needed_entries;    /* the newest entries, which servers need in order to catch up */
    const struct retention_segment *segments; /* oldest first */
    uint32_t segment_count;
    uint64_t bytes; /* of the whole log on this disk */
};

/* Decides first_id, keep_index and by_bytes of the next cut. */
void retention_compute(const struct retention_facts *facts, struct retention_cut *cut);

/* Returns true, and fills in `cut` except for settings_index, if the trim of an erasure is due at
 * log time `ts`. Only first_id and keep_index of the facts are used: it keeps nothing for holders
 * or for servers that are down. */
bool retention_compute_erasure(const struct retention_facts *facts, const struct erasure *erasure,
                               uint64_t ts, struct retention_cut *cut);

/* False: the cut would free no file, and remove less than an eighth of the changes that are kept,
 * so it is not worth an entry. */
bool retention_is_worthwhile(const struct retention_facts *facts, const struct retention_cut *cut);

#endif
