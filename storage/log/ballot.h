/* ballot.h - what a voter must never forget, in one row of one file: term, vote, incarnation, and
 * the directory and newest segment of its log.
 *
 * Every change is one transaction, durable when the call returns (I2). The entries are in
 * journal.h. */
#ifndef STORAGE_LOG_BALLOT_H
#define STORAGE_LOG_BALLOT_H

#include "storage/file/store.h"
#include "storage/log/segment.h"

enum { BALLOT_NOTE_MAX = 16 << 10, BALLOT_DAMAGE_MAX = 64 };

struct ballot {
    struct store store;
    sqlite3_stmt *read, *write;
    uint64_t term, vote, incarnation;
    uint64_t generation;            /* the directory of log and state (generation.h) */
    struct bytes note;              /* of consensus, from the bootstrap; opaque here */
    char newest[SEGMENT_NAME_MAX];  /* file name of the newest segment; empty: none yet */
    bool fresh;                     /* the row was created by this ballot_open */
    char damage[BALLOT_DAMAGE_MAX]; /* why this node must not vote (I18); empty: it may */
};

/* Opens the file and reads the row. Creates both, with `incarnation`, if they do not exist.
 * ERR_CORRUPT: the row is damaged.  Others: store_open. */
MUST_USE enum err ballot_open(struct ballot *ballot, const char *path, uint64_t incarnation);
void ballot_close(struct ballot *ballot);

/* Opens the file read-only, for the offline tools. Errors as above; ERR_NOT_FOUND: no row. */
MUST_USE enum err ballot_open_reader(struct ballot *ballot, const char *path);

/* The following calls make a change durable first, and then change `ballot`.
 * ERR_IO: the outcome is unknown; the process ends (S5).  ERR_NOSPACE: nothing was written. */

/* Stores term and vote. ERR_BAD_REQUEST: the term would decrease, or the vote of this term would
 * change. */
MUST_USE enum err ballot_vote(struct ballot *ballot, uint64_t term, uint64_t vote,
                              struct span note);
/* Names the newest segment. */
MUST_USE enum err ballot_set_newest(struct ballot *ballot, const char *newest);

/* Installs a generation: its directory becomes that of log and state, in one transaction. */
MUST_USE enum err ballot_install(struct ballot *ballot, uint64_t generation, const char *newest);

/* Marks the directory as damaged: a new incarnation without a vote, at least in this term. `reason`
 * stays even if the node is admitted again. `newest` is the newest segment that recovery kept. */
MUST_USE enum err ballot_mark_damaged(struct ballot *ballot, const char *reason,
                                      uint64_t incarnation, uint64_t term, const char *newest);

/* Makes the directory a new server that may vote: a new incarnation in this term, without a vote
 * and with no damage. */
MUST_USE enum err ballot_renew(struct ballot *ballot, uint64_t term, uint64_t incarnation,
                               uint64_t generation, const char *newest);

static inline bool ballot_may_vote(const struct ballot *ballot)
{
    return ballot->damage[0] == '\0';
}

#endif
