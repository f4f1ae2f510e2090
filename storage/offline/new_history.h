/* new_history.h - begins a new history of the cluster, with this node as its only voter.
 *
 * It ends a restore from a backup, and serves a cluster that has lost its majority for good.
 * Another bootstrap entry is written at the end of the log: with the same cluster id, a new
 * history, and one voter under a new incarnation. Servers with the old log and without this entry
 * belong to the old history, and exchange nothing with this one. No other process may run on the
 * directory. */
#ifndef STORAGE_OFFLINE_NEW_HISTORY_H
#define STORAGE_OFFLINE_NEW_HISTORY_H

#include "common/keys.h"
#include "protocol/log/members.h"
#include "storage/apply/apply.h"
#include "storage/log/journal.h"

struct new_history {
    struct recovery recovery;
    struct journal journal;
    struct keys keys;
    struct members members; /* of the newest configuration in the log */
    struct apply_mark mark; /* of state.db: all before it is known to be committed */
    uint64_t history;       /* the new one, chosen at random */
    bool is_member;         /* `members` has this node with this very data directory */
    bool is_only_voter;     /* this node already is: nothing has to be done */
};

/* Opens the directory with the recovery of a normal start, and reads what the log contains.
 * ERR_NOT_FOUND: it is not the directory of a node, or the log names no cluster.
 * ERR_CORRUPT: the rest of the log cannot be applied any more.  ERR_LOCKED: a node runs on it.
 * ERR_IO, ERR_VERSION, ERR_DENIED: as recovery_run, keys_read. */
MUST_USE enum err new_history_open(struct new_history *new_history, const char *data_dir);
void new_history_close(struct new_history *new_history);

/* Writes the entry; *history is the new history. After a crash the directory has either the old
 * history, and does not vote until this is called again, or the new one.
 * ERR_NOSPACE: free some space, then call it again.  ERR_IO. */
MUST_USE enum err new_history_write(struct new_history *new_history, uint64_t *history);

#endif
