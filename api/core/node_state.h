/* node_state.h - what the api process knows of its node.
 *
 * api/node_state.c keeps it up to date from what consensus and storage report. */
#ifndef API_CORE_NODE_STATE_H
#define API_CORE_NODE_STATE_H

#include "protocol/log/cursor.h"
#include "protocol/tables/registry.h"

struct node_state {
    bool storage_up, consensus_up;
    bool has_consumer_pages; /* storage of an earlier release does not */
    bool disk_low, disk_full;
    bool removed; /* from the cluster: entries written from now on never arrive here */
    bool synced;  /* has applied the first commit index that a leader reported */
    bool is_replica;
    bool is_retired;    /* by force-new-cluster; the next three are then true */
    bool is_stale;      /* a replica that has no leader, or has not caught up with it */
    bool serves_stale;  /* it has been stale for a while, and has applied what it has */
    bool is_cut_off;    /* a replica that has had no leader for a while */
    bool holds_back;    /* see catch_up.h */
    uint64_t behind_ms; /* see apply_lag.h */
    uint64_t log_now;   /* log time when the leader was last reported; 0: not known */
    uint64_t epoch;     /* grows when the leader or the link to it changes */
    uint64_t term, leader, node;
    char role[17], waits_for[513];
    char self[321]; /* endpoint for other servers, a space, its public key; empty: not known */
    uint64_t commit_index, leader_commit, applied_index, last_index;
    bool founded; /* the cluster is bootstrapped, as far as is applied here */
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history;                       /* of the log, as applied here */
    uint64_t log_history;                   /* of the log, as consensus reports it; 0: unknown */
    uint64_t parent, fork_id;               /* the history before, and its last change; or 0 */
    char history_text[17], parent_text[17]; /* parent: empty if there is none */
    uint64_t ts, first_id, last_id, outcome_floor;
    uint8_t hash[HASH_SIZE]; /* change hash at last_id */
    struct settings settings;
    MARK_TABLES(TABLE_MEMBER)
    FEED_TABLES(TABLE_MEMBER)
};

/* False: the log began a new history that is not applied here yet. Until then nothing may be
 * returned under the name of a history. */
static inline bool node_state_knows_history(const struct node_state *state)
{
    return state->log_history == 0 || state->log_history == state->history;
}

#endif
