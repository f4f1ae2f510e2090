/* peers.h - the other servers: who they are, and how far each one is while this node leads.
 *
 * Each server has a slot. That of a member keeps its key; that of another server may be reused when
 * all are taken. Which servers are members is decided by the active configuration
 * (active_config.h). Sends nothing. */
#ifndef CONSENSUS_RAFT_PEERS_H
#define CONSENSUS_RAFT_PEERS_H

#include "consensus/raft/raft.h"
#include "consensus/raft/raft_log.h"

enum { PEERS_ALLOWED_ROUND_TRIPS = 3 };

/* The reply to a VOTE, which waits until the ballot is durable. */
struct pending_vote {
    bool pending, pre, granted;
    uint64_t to, to_incarnation, term;
};

/* A snapshot that is being sent to the peer (catchup.h). */
struct catchup {
    bool running, warned;
    bool offset_known; /* the peer has reported how much of it it has */
    bool installing;   /* it has everything, and is asked now and then whether it is installed */
    uint8_t id[HASH_SIZE];
    uint64_t head, size;  /* bytes of the manifest, and in total; 0: not known yet */
    uint64_t index;       /* of the last entry in it */
    bool is_optional;     /* it was chosen only because it is faster than entries */
    bool state_only;      /* the peer still has its log: entries go on meanwhile */
    uint64_t least_index; /* `index` must not be lower */
    uint64_t received;    /* the peer has all bytes before this offset */
    uint64_t requested;   /* from storage, up to this offset */
    uint64_t attempt;     /* replies of storage to an earlier one are ignored */
    uint64_t due_ms;      /* without news until then it resumes at `received`; 0: not set */
    uint64_t not_before_ms;
    uint64_t awaited_round; /* of the first APPEND after the last slice; 0: none was sent */
};

/* How far the commit index may advance while the peer catches up (throttle.h). */
struct throttle {
    int64_t credit; /* bytes; negative: commits wait */
    uint64_t credited_ms, until_ms;
};

/* How long a new leader waits for a peer's first progress. It is shorter than RAFT_STALLED_MS, so
 * that frequent elections do not keep the log for a stalled peer. */
enum { PEERS_FIRST_PROGRESS_MS = 30000 };

/* The best that the peer has achieved in catching up. Only a better result is progress (cut.h). */
struct progress {
    uint64_t snapshot_index, snapshot_bytes; /* the newest snapshot, and how much of it arrived */
    uint64_t lag;                            /* the fewest entries that it has lacked since then */
    uint64_t due_ms; /* without further progress, it is stalled from then on */
    bool has_lag;    /* false until its position is known, which alone is no progress */
};

struct peer {
    uint8_t key[RAFT_KEY_SIZE];
    char endpoint[RAFT_ENDPOINT_MAX];              /* of a member: that in the configuration */
    char hints[RAFT_HINTS_MAX][RAFT_ENDPOINT_MAX]; /* where else it may be */
    uint32_t hint_count;
    bool listed; /* in the configuration file or in a hint: a voter of a new cluster */

    /* what it replied to MEET */
    char met_at[RAFT_ENDPOINT_MAX]; /* at the leader: where it was connected then */
    bool met, met_noted, met_founded, noted;
    uint64_t met_node, met_incarnation;
    uint8_t met_cluster[CLUSTER_ID_SIZE];
    uint64_t met_ms;        /* when, as leader; 0: never */
    bool met_other_history; /* of this cluster: it must not be added */
    uint64_t met_history;
    uint64_t met_feature_level;

    /* active configuration */
    int member; /* position in it; -1: not a member */
    bool votes; /* in at least one of its majorities */
    bool was_member;
    uint64_t node, incarnation;
    uint64_t leaving; /* index of the entry that removed it, which it still has to get; 0: none */

    /* as the process has last reported its link (distance.h) */
    bool is_connected;
    uint64_t round_trip_ms;
    uint64_t receiving_ms; /* when a message of it was last arriving slowly; 0: never */

    struct pending_vote vote;
    bool warned;
    uint64_t wall_ns, wall_ms; /* its clock, and when it reported that; 0: not yet */

    /* replication, while this node leads */
    uint64_t match, next; /* as matchIndex and nextIndex (Raft figure 2) */
    bool probing;         /* `next` is a guess: one APPEND without entries, then its reply */
    bool heartbeat_due;   /* an APPEND is sent even without entries */
    uint64_t sent_ms, heard_ms;
    uint64_t commit_sent;
    uint64_t read_round, read_incarnation; /* the last APPEND it has replied to, and as whom */
    uint64_t rewound_round; /* when `next` was lowered last: earlier rejections are ignored */
    bool answered;          /* an APPEND of this term */
    bool has_lost_data;     /* it lacks entries that it has acknowledged in this term */
    bool drained;           /* it does not want to lead */
    uint64_t commit_known;  /* the commit index that it has reported */
    uint64_t feature_level; /* the highest one that it knows */
    uint64_t erased_ts;     /* the newest erasure that it has finished */
    uint64_t timed_round, timed_ms; /* the APPEND whose round trip is being measured; 0: none */
    bool is_distant, is_near;       /* every round trip so far was long; one was short */

    /* a learner catches up in rounds (thesis section 4.2.1) */
    uint64_t round_target, round_began_ms;
    bool caught_up; /* the last round took less than an election timeout */

    /* entries that are no longer in memory, from storage */
    uint64_t fetch_ticket, fetch_due_ms; /* ticket 0: no request is pending */
    uint64_t fetch_from;
    struct bytes fetched;
    uint64_t fetched_first, fetched_last; /* first 0: nothing is here */
    uint64_t before_index, before_term;   /* of the entry before the requested page */
    struct throttle throttle;

    /* The first and the last of the consecutive reads for it that met corruption; 0: none. */
    uint64_t corrupt_since_ms, corrupt_ms;
    struct catchup catchup;
    struct progress progress;
    bool snapshot_too_old; /* the last one had nothing new, or no room: entries are sent */
    bool is_replaying;     /* it has installed one, and receives the entries after it from disk */
    struct bytes scratch;
};

struct peers {
    struct peer at[RAFT_PEERS_MAX];
    uint32_t count;
    uint64_t version; /* grows when a slot gets another key or endpoint */
};

void peers_close(struct peers *peers);

/* Slot of a key; -1 if there is none. */
int peers_find(const struct peers *peers, const uint8_t key[RAFT_KEY_SIZE]);

/* Slot of a key, known or new, now with this endpoint; -1: all slots are taken. Its endpoint before
 * that becomes a hint. */
int peers_add(struct peers *peers, const uint8_t key[RAFT_KEY_SIZE], const char *endpoint);

/* Adds an endpoint where the peer may be. Of too many, the oldest one is forgotten. */
void peers_add_hint(struct peer *peer, const char *endpoint);
bool peers_has_hint(const struct peer *peer, const char *endpoint);

/* Gives a new key the slot of a server that is not a member. `keep` has a bit for each slot that is
 * still needed. -1: there is none to give. */
int peers_reuse(struct peers *peers, const uint8_t key[RAFT_KEY_SIZE], const char *endpoint,
                uint64_t keep);

/* True if the leader sends its log to this peer: to members, and to a removed one until it knows.
 */
static inline bool peers_is_active(const struct peer *peer)
{
    return peer->member >= 0 || peer->leaving != 0;
}

/* This node leads from now on, or the peer is new: its log is unknown. `last` is the index of the
 * leader's log. */
void peers_begin_lead(struct peer *peer, uint64_t last, uint64_t now_ms);

/* Goes back to `next`, but never into what the peer has acknowledged, and probes there. */
void peers_rewind(struct peer *peer, uint64_t next);

void peers_forget_fetch(struct peer *peer);

/* Lends the fetched record of an index; empty: it is not here. */
struct span peers_fetched(const struct peer *peer, uint64_t index);

/* What a timeout adds for a distant peer: the time for a reply, and for TCP to repair a loss twice.
 */
static inline uint64_t peers_allowance_ms(const struct peer *peer)
{
    return PEERS_ALLOWED_ROUND_TRIPS * peer->round_trip_ms;
}

/* True if it has replied, or this node began to lead, within `within_ms` and the allowance. */
static inline bool peers_was_heard(const struct peer *peer, uint64_t now_ms, uint64_t within_ms)
{
    return now_ms < peer->heard_ms + within_ms + peers_allowance_ms(peer);
}

/* The same, but it must have replied in this term. */
static inline bool peers_is_responsive(const struct peer *peer, uint64_t now_ms, uint64_t within_ms)
{
    return peer->answered && peers_was_heard(peer, now_ms, within_ms);
}

/* Records the result of reading entries or a snapshot for the peer. */
static inline void peers_note_read(struct peer *peer, struct span error, uint64_t now_ms)
{
    peer->corrupt_ms = span_is(error, "E_CORRUPT") ? now_ms : 0;
    if (peer->corrupt_ms == 0 || peer->corrupt_since_ms == 0)
        peer->corrupt_since_ms = peer->corrupt_ms;
}

#endif
