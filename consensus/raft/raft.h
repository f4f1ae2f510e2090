/* raft.h - the Raft state machine: one input in, outputs out.
 *
 * Pure: it has no clock, random number, socket, file or thread. Time and a seed are part of the
 * input, and the same inputs give the same outputs, byte for byte. The process around it
 * (consensus.c) performs the outputs in their order and decides nothing.
 *
 * Peers are the other servers. Each has a slot from 0 to raft_peer_count() - 1. The process
 * connects a link for every slot, and again when raft_peers_version() has changed. A message is
 * passed in with the slot whose public key the link has authenticated. */
#ifndef CONSENSUS_RAFT_RAFT_H
#define CONSENSUS_RAFT_RAFT_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/log/members.h"
#include "protocol/message.h"

enum {
    RAFT_KEY_SIZE = MEMBERS_KEY_SIZE,
    RAFT_VOTERS_MAX = MEMBERS_VOTERS_MAX, /* with this node */
    RAFT_PEERS_MAX = 32, /* members and servers named by hints, without this node */
    RAFT_ENDPOINT_MAX = MEMBERS_ENDPOINT_MAX,
    RAFT_HINTS_MAX = 8, /* further endpoints of one peer */
    RAFT_TEXT_MAX = 512,
};

struct raft;

/* A server, as the configuration file or a hint names it. */
struct raft_voter {
    uint8_t key[RAFT_KEY_SIZE];
    const char *endpoint; /* copied; may be empty for this node */
};

/* An entry that is committed. Index 0 means none. */
struct raft_commit_point {
    uint64_t history, index, term;
};

/* Copied by raft_open. */
struct raft_options {
    uint64_t node; /* id of this node, not 0 */
    uint8_t key[RAFT_KEY_SIZE];
    const char *endpoint;            /* where the other servers reach this node */
    const struct raft_voter *voters; /* of a new cluster; this node may be among them */
    uint32_t voter_count;
    uint32_t expect;          /* a new cluster starts with so many; 0: as many as are listed */
    uint64_t heartbeat_ms;    /* 0: 100 */
    uint64_t election_min_ms; /* 0: 500 */
    uint64_t election_max_ms; /* 0: 1000 */
    uint64_t catchup_rate;    /* bytes a second for snapshots while clients write; 0: no limit */
    uint64_t catchup_entries; /* a peer that lacks more may get a snapshot; 0: 131072 */
    uint64_t seed;
    uint8_t cluster[CLUSTER_ID_SIZE]; /* random; the id of the cluster, if this node creates it */
    uint64_t history;                 /* random; the same for the id of its log */
    bool joins;                       /* never creates a cluster: waits until one adds this node */
    bool joins_by_itself;             /* for the status: its discovery process asks to be added */
    struct raft_commit_point committed; /* `replica_commit` of the status in an earlier run */
};

enum raft_role {
    ROLE_LOADING,   /* ballot and log are not read yet, or storage was lost */
    ROLE_BOOTSTRAP, /* the log is empty: the cluster is being created (bootstrap.h) */
    ROLE_OUTSIDE,   /* not a member under this incarnation: neither votes nor counts */
    ROLE_FOLLOWER,
    ROLE_PRECANDIDATE,
    ROLE_CANDIDATE,
    ROLE_LEADER,
    ROLE_COUNT
};

enum raft_input_kind {
    INPUT_TICK,             /* time has passed; due at raft_due_ms() at the latest */
    INPUT_STORAGE_UP,       /* all links to storage are up: the core sends LOAD */
    INPUT_LOADED,           /* message: LOADED */
    INPUT_BALLOTED,         /* message: BALLOTED */
    INPUT_STORED,           /* message: STORED */
    INPUT_FETCHED,          /* message: FETCHED */
    INPUT_APPLIED,          /* message: APPLIED */
    INPUT_DISK,             /* message: DISK_IS */
    INPUT_STORAGE_LOST,     /* a link to storage is down, or storage was restarted */
    INPUT_PROPOSE,          /* message: PROPOSE of the api of this node */
    INPUT_PEER,             /* slot, message: of another server */
    INPUT_LINK_DOWN,        /* slot */
    INPUT_HINT,             /* voter: a server, or another endpoint of a known one */
    INPUT_TRANSFER,         /* number: node id of the next leader; 0: any voter */
    INPUT_DRAIN,            /* number: 1: leave leadership to others, 0: no longer */
    INPUT_READ_INDEX,       /* message: READ_INDEX of the api of this node */
    INPUT_CUT,              /* message: CUT_AT */
    INPUT_MEMBERS,          /* message: MEMBERS_ASK of the api of this node */
    INPUT_SNAPSHOT_PART,    /* message: SNAPSHOT_PART */
    INPUT_SNAPSHOT_WRITTEN, /* message: SNAPSHOT_WRITTEN */
    INPUT_CHECKED,          /* message: CHECKED */
    INPUT_CHECKER, /* number: 1: the process that asks the validators is there, 0: it is lost */
    INPUT_FLUSH,   /* once per turn of the event loop, after all other inputs */
    INPUT_COUNT
};

/* The connections to and from one peer. */
struct raft_link {
    bool is_up;
    bool is_receiving; /* a message is arriving, and has been for a while */
    uint32_t round_trip_ms;
};

struct raft_input {
    enum raft_input_kind kind;
    uint32_t slot;
    uint64_t now_ms;        /* monotonic */
    uint64_t wall_ns;       /* may jump */
    uint64_t wall_error_ns; /* how far `wall_ns` may be from the true time; 0: not known */
    const struct message *message;
    const struct raft_voter *voter;
    const char
        *reached_at; /* of INPUT_PEER: where this node is connected to that server, or NULL */
    const struct raft_link *links; /* of INPUT_TICK: one for each slot, or NULL */
    uint64_t number;
};

enum raft_output_kind {
    OUTPUT_SEND,            /* message to the peer in `slot`, with its head */
    OUTPUT_STORAGE,         /* message to storage (storage_link.h) */
    OUTPUT_REFUSED,         /* message: REFUSED, to the api of this node */
    OUTPUT_READ_INDEX,      /* message: READ_INDEX_IS, to the api of this node */
    OUTPUT_TRANSFER_RESULT, /* err: why a TRANSFER ended although no other node leads; a successful
                               one shows in the status */
    OUTPUT_MEMBERS,         /* message: MEMBERS_ARE, to the api of this node */
    OUTPUT_CHECK,           /* message: CHECK, to the process that asks the validators */
    OUTPUT_WARNING,         /* text for the log */
    OUTPUT_FATAL,           /* text for the log; the process ends with EXIT_CORRUPTION (I6, I7) */
};

/* Spans and texts are lent until the next raft_step. */
struct raft_output {
    enum raft_output_kind kind;
    uint32_t slot;
    enum err err;
    const char *text;
    struct message message;
};

/* Belongs to the caller; zeroed is empty. raft_step empties it first. */
struct raft_outputs {
    struct raft_output *at;
    uint32_t count, capacity;
};

void raft_outputs_close(struct raft_outputs *outputs);

/* Gives a new core, also when it fails.
 * ERR_CONFIG: an option is wrong, see raft_wrong_option. */
MUST_USE enum err raft_open(struct raft **raft, const struct raft_options *options,
                            uint64_t now_ms);

/* Lends a sentence that begins with the name of the wrong option; NULL: all are right. */
const char *raft_wrong_option(const struct raft *raft, const struct raft_options *options);
void raft_close(struct raft **raft); /* takes */

void raft_step(struct raft *raft, const struct raft_input *input, struct raft_outputs *outputs);

/* When the next TICK is due; UINT64_MAX: no timer runs. */
uint64_t raft_due_ms(const struct raft *raft);

/* False: a FLUSH would do nothing. */
bool raft_wants_flush(const struct raft *raft);

struct raft_peer_view {
    const uint8_t *key;                     /* lent until raft_close */
    const char *endpoint;                   /* lent until the next step; empty: not known */
    const char (*hints)[RAFT_ENDPOINT_MAX]; /* where else it may be; lent as `endpoint` */
    uint32_t hint_count;
    const char *api; /* a member's endpoint for clients, borrowed as `endpoint`; empty: none */
    uint64_t node, incarnation; /* 0: not known */
    uint64_t catchup_received;  /* at the leader: bytes of the snapshot that it has */
    bool voter;                 /* in the active configuration */
    bool member;                /* voter, learner or replica */
};

uint32_t raft_peer_count(const struct raft *raft);
uint64_t raft_peers_version(const struct raft *raft);
struct raft_peer_view raft_peer(const struct raft *raft, uint32_t slot);

struct raft_counters {
    uint64_t catchups, slices_sent, slice_bytes; /* snapshots for peers */
    uint64_t elections, terms_led, appends_sent, append_bytes, heartbeats, stores, store_bytes,
        proposals, refused, forwarded, fetches, wrong_cluster, wrong_receiver, transfers, reads,
        read_rounds, cuts, commits_delayed;
};

struct raft_status {
    enum raft_role role;
    const char *role_name; /* leader, follower, candidate, founding, outside, learner, replica,
                              removed or unknown */
    uint64_t epoch;        /* grows when the leader changes, and when the link to it breaks */
    uint64_t term, leader; /* leader: node id; 0: none is known */
    uint64_t node, incarnation;
    uint64_t commit_index, leader_commit; /* here, and the highest that a leader has reported */
    uint64_t last_index, stored_index, applied_index;
    uint64_t last_term;                      /* of the entry at last_index */
    uint64_t feature_level;                  /* applied here; 0: not known yet */
    uint64_t log_now;                        /* log time at now_ms; 0: no leader has reported it */
    uint64_t clock_now;                      /* the clocks of a majority at now_ms; 0: not known */
    uint64_t now_ms;                         /* of the last input */
    uint64_t leader_heard_ms;                /* when a leader's last message arrived */
    uint64_t contact_ms;                     /* not set by the core: see leader_is */
    struct raft_commit_point replica_commit; /* zero unless this node is a replica */
    bool drained, is_voter;
    uint64_t disk; /* a state of DISK_IS */
    bool has_cluster;
    bool has_validators; /* applied here */
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history;
    uint64_t head_history; /* for the heads of messages: 0 in the first history of a cluster */
    uint64_t catchup_received, catchup_size; /* at the leader: bytes of all snapshots being sent */
    uint64_t incoming_received, incoming_size; /* of the snapshot being received; size 0: none */
    uint64_t log_ahead_ms;         /* log time is so far ahead of the clocks; 0: at most 10 s */
    char waits_for[RAFT_TEXT_MAX]; /* for people; empty: for nothing */
    struct raft_counters counters;
};

/* Copies. Cheap enough for every turn of the event loop. */
void raft_status(const struct raft *raft, struct raft_status *status);

/* At the leader: lends the endpoint of a member that keeps the feature level from rising; NULL:
 * there is none. */
const char *raft_feature_level_waits_for(const struct raft *raft);

const char *raft_role_name(enum raft_role role);

/* Checks the invariants of the core. raft_step does so after every step, in production too. */
void raft_assert(const struct raft *raft);

#endif
