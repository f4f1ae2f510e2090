/* persist.h - writing the ballot and the log to storage.
 *
 * Storage works asynchronously. What an earlier run of it has confirmed counts for nothing (I4).
 * Who is told that something is durable is decided in follower.h and replication.h. Reading at the
 * start is in load.h. */
#ifndef CONSENSUS_RAFT_PERSIST_H
#define CONSENSUS_RAFT_PERSIST_H

#include "consensus/raft/core.h"

raft_rule persist_on_balloted;
raft_rule persist_on_applied;
raft_rule persist_on_disk; /* warns when the disk gets low or full (S8) */

/* STORED: true if more of the log is durable than before. */
bool persist_confirm(struct raft *raft, const struct message_stored *stored);

/* Emits at most one STORE and one COMMIT, and frees old entries in memory. */
void persist_flush(struct raft *raft);

/* True if a STORE is pending for longer than an election timeout. */
bool persist_is_slow(const struct raft *raft);

/* The same, or the disk is full: a node that cannot write must not lead (I13). */
bool persist_is_blocked(const struct raft *raft);

/* Returns true if the disk is low or full, so that writes that add data are rejected (S8). */
bool persist_disk_is_low(const struct raft *raft);

/* Deletions are a way out of a low disk, but they are entries too. Returns false if the remaining
 * space must be left for settings and trims. */
bool persist_admits_deletions(const struct raft *raft);

#endif
