/* core.h - the state of a Raft member, and the few steps that all files of the core need.
 *
 * Private to this folder and its tests: everybody else uses raft.h. */
#ifndef CONSENSUS_RAFT_CORE_H
#define CONSENSUS_RAFT_CORE_H

#include "consensus/raft/peers.h"
#include "consensus/raft/raft.h"
#include "consensus/raft/raft_log.h"
#include "consensus/raft/writer_shares.h"
#include "protocol/log/members.h"

enum {
    RAFT_STORES_MAX = 256,         /* STOREs without a STORED */
    RAFT_CONFIGS_MAX = 8,          /* configurations kept, in case the log is truncated */
    RAFT_ENTRIES_LAG_MAX = 131072, /* committed entries that are not applied here yet */
    RAFT_BATCH_BYTES = 1 << 20,    /* of one APPEND; a larger entry goes alone */
    RAFT_STORE_BYTES = 1 << 20,    /* of one STORE; a larger entry goes alone */
    RAFT_INFLIGHT_BYTES = 4 << 20, /* sent to one peer and not acknowledged */
    RAFT_WAITING_BYTES = 32 << 20, /* in the leader's log, but not committed or not applied */
    RAFT_TAIL_BYTES = 16 << 20,    /* entries kept in memory */
    RAFT_FORWARD_BYTES = 4 << 20,  /* of one FORWARD */
    RAFT_HELD_BYTES = 8 << 20,     /* proposals that wait for the end of a transfer */
    RAFT_OPEN_WRITES_MAX = 8192,   /* writes with a deadline at the leader; half for one writer */
    RAFT_PUT_CHECKS_MAX = 8192,    /* puts that wait there for a verdict; the same */
    RAFT_RETRY_MS = 500,           /* until MEET, NOTE, LOAD and FETCH are repeated */
    RAFT_CUT_MS = 1000,            /* between two questions whether the log can be cut */
    RAFT_FEATURES_MS = 1000,       /* how old the report of a feature level can be */
    RAFT_LIVE_MS = 10000,          /* a peer that is silent for longer does not hold up a cut */
    RAFT_STALLED_MS = 300000,      /* without progress for longer, peer_records limits a peer */
    RAFT_HINT_MIN_MS = 10,         /* election timeout after the link to the leader broke */
    RAFT_HINT_MAX_MS = 50,
    RAFT_URGENT_PROBES = 6, /* further election timeouts after that which are short */
    RAFT_URGENT_MIN_MS = 50,
    RAFT_URGENT_MAX_MS = 150,
    RAFT_DRAINED_TIMEOUTS = 5, /* election timeouts that a drained node leaves to the others */
    RAFT_READS_PER_SLOT = 8,   /* pending read index requests of the api, and of each peer */
    RAFT_READS_MAX = 64,
    RAFT_FORWARDS_MAX = 64,       /* forwarded writes whose copies are recognized */
    RAFT_NOBODY = RAFT_PEERS_MAX, /* in place of a slot: no node */
    RAFT_SELF = RAFT_PEERS_MAX + 1,
};

/* The states of DISK_IS. */
enum raft_disk { DISK_ENOUGH, DISK_LOW, DISK_FULL };

/* Columns of the table of rules: the inputs, and each message of a peer. */
enum raft_column {
    ON_TICK,
    ON_STORAGE_UP,
    ON_LOADED,
    ON_BALLOTED,
    ON_STORED,
    ON_FETCHED,
    ON_APPLIED,
    ON_DISK,
    ON_STORAGE_LOST,
    ON_PROPOSE,
    ON_LINK_DOWN,
    ON_HINT,
    ON_TRANSFER,
    ON_DRAIN,
    ON_CUT,
    ON_MEMBERS,
    ON_FLUSH,
    ON_MEET,
    ON_MET,
    ON_NOTE,
    ON_NOTED,
    ON_VOTE,
    ON_VOTED,
    ON_APPEND,
    ON_APPENDED,
    ON_FORWARD,
    ON_FORWARD_REFUSED,
    ON_TIMEOUT_NOW,
    ON_READ_INDEX,
    ON_ASK_INDEX,
    ON_INDEX_IS,
    ON_ASK_MEMBERS,
    ON_TELL_MEMBERS,
    ON_SNAPSHOT_PART,
    ON_SNAPSHOT_WRITTEN,
    ON_CHECKED,
    ON_CHECKER,
    ON_SNAPSHOT,
    ON_SNAPSHOT_TAKEN,
    ON_COUNT
};

typedef void raft_rule(struct raft *raft, const struct raft_input *in);

/* A STORE without a STORED. A truncation lowers `last`, so that a late STORED confirms only what
 * is still in the log (I4). */
struct store_mark {
    uint64_t ticket, term, last, sent_ms;
};

/* A configuration, and the log index of its entry. */
struct config_mark {
    uint64_t index;
    struct members members;
};

/* A write with a deadline whose changes are not in the log yet. */
struct open_write {
    struct bytes record;
    uint32_t slot;               /* who sent it; RAFT_SELF: the api of this node */
    uint64_t to, to_incarnation; /* the peer */
    uint64_t prepared;           /* log index that must be committed first; 0: not chosen yet */
    uint64_t end_ms;             /* the deadline by the steady clock */
    uint64_t verdict;            /* as of this log index validators have accepted it; 0: none has */
    bool late;                   /* it came after its deadline */
};

/* A put that waits for a verdict (put_checks.h). */
struct put_check {
    struct bytes record;
    uint32_t slot; /* who sent it, as above */
    uint64_t to, to_incarnation;
    uint64_t ticket;   /* of the question; 0: not asked */
    uint64_t verdict;  /* it was accepted as of this log index; 0: not yet */
    uint64_t since_ms; /* when it came */
};

/* A write that was forwarded to the leader (forwards.h). */
struct forwarded {
    uint8_t txid[TXID_SIZE];
    uint64_t scope;
    uint64_t index;  /* of its entry; UINT64_MAX: that has not arrived */
    uint64_t due_ms; /* when it counts as lost */
};

/* Who requests a read index. */
struct read_request {
    uint32_t slot;               /* RAFT_SELF: the api of this node */
    uint64_t to, to_incarnation; /* the peer */
    uint64_t ticket;
};

struct raft {
    /* this node */
    uint64_t node;
    uint8_t key[RAFT_KEY_SIZE];
    char endpoint[RAFT_ENDPOINT_MAX];
    uint32_t expect; /* voters of a new cluster */
    uint64_t heartbeat_ms, election_min_ms, election_max_ms;
    uint8_t random_cluster[CLUSTER_ID_SIZE]; /* ids of a new cluster */
    uint64_t random_history;

    /* this step */
    uint64_t now_ms, wall_ns, wall_error_ns;
    struct raft_outputs *out;
    struct bytes texts;     /* lent to warnings and details */
    struct bytes txids;     /* lent to refusals */
    struct bytes scopes;    /* of these txids */
    struct bytes note_sent; /* lent to BALLOT and NOTE */
    struct bytes rows;      /* lent to MEMBERS_ARE and TELL_MEMBERS */
    bool failed;            /* FATAL was emitted: further inputs are ignored */

    enum raft_role role;
    bool dirty;          /* a FLUSH may have something to emit */
    uint64_t tail_bytes; /* RAFT_TAIL_BYTES; tests lower it */

    /* storage (load.h, persist.h) */
    bool load_requested;
    uint64_t life, incarnation, load_due_ms;
    bool may_vote;   /* false: storage does not trust its directory, and drew a new incarnation */
    bool state_lost; /* storage has log and ballot, but needs a snapshot of the state */
    bool load_lacks_applied;   /* the log ends before what was applied */
    bool storage_inconsistent; /* ballot, log and state contradict each other: this node neither
                                  votes nor acknowledges (I18) */
    enum raft_disk disk;
    uint64_t disk_free_bytes; /* current only while the disk is low */
    uint64_t ticket;          /* the last one of a BALLOT, STORE or FETCH */
    struct bytes load_tail, load_configs;
    uint64_t load_next, load_upto; /* entries whose terms are still to be fetched */
    uint64_t load_ticket, load_applied;

    /* ballot: the decided term and vote, and the durable term */
    uint64_t term, vote, durable_term;
    bool has_note, ballot_dirty;
    struct members note; /* the configuration of a cluster whose log is empty (bootstrap.h) */
    uint64_t ballot_ticket, balloted; /* the last BALLOT, and the last one that is durable */

    /* log */
    struct raft_log log;
    uint64_t newest_ts, newest_ms; /* time of the last entry, and when it was appended here */
    uint64_t emitted;              /* sent to storage up to here */
    uint64_t stored;               /* durable up to here */
    uint64_t commit, commit_emitted, applied;
    struct raft_commit_point known_commit; /* of a replica, from before the log was last loaded */
    uint64_t leader_commit;                /* the highest commit index that a leader has reported */
    uint64_t leader_log_time, leader_log_time_ms; /* as the leader reported it, and when; or 0 */
    uint64_t leader_clock;                        /* cluster_clock_now() in the same report */
    struct store_mark stores[RAFT_STORES_MAX];
    uint32_t store_first, store_count;
    struct bytes store_scratch;

    /* configuration (active_config.h) */
    struct config_mark configs[RAFT_CONFIGS_MAX]; /* the last one is active (I8) */
    uint32_t config_count;
    int self;          /* own position in the active configuration; -1: not a member */
    bool may_campaign; /* votes in the active configuration, or in the one before it while the
                          active one is not committed (thesis section 4.2.2) */
    bool inside;       /* belongs to the cluster, as far as this node knows */
    uint64_t removal_reported; /* a member reported this committed configuration, without us */
    bool config_is_committed;  /* the active one, when the fields above were computed */

    struct peers peers;

    /* election */
    uint64_t random_state;
    uint64_t election_due_ms, leader_heard_ms;
    uint64_t majority_round_trip_ms; /* distance.h */
    uint32_t leader;                 /* slot, RAFT_SELF or RAFT_NOBODY */
    uint64_t epoch;
    bool leader_link_down;    /* other candidates may have our vote, although a leader was heard */
    uint32_t urgent_timeouts; /* short election timeouts that are left */
    uint64_t transfer_term;   /* the leader of the term before transferred this one to us */
    bool drained;             /* leads only while nobody else can */
    uint64_t drain_due_ms;    /* when a drained leader tries to transfer again */
    bool votes_requested;     /* by this candidate, which has its own vote on disk */
    uint32_t votes;           /* a bit for each position in the active configuration */

    /* follower */
    uint64_t verified; /* equal to the log of the leader of `verified_term` up to here */
    uint64_t verified_term;
    bool ack_pending;
    uint32_t ack_slot;
    uint64_t ack_term, ack_round, ack_to, ack_to_incarnation;
    bool nack_pending;
    uint64_t nack_index, nack_term;
    struct bytes forward, forward_sent;
    uint64_t forward_epoch; /* in which `forward` was filled */
    struct forwards {
        struct forwarded at[RAFT_FORWARDS_MAX];
        uint32_t count;
        uint64_t epoch;
    } forwards;

    /* leader */
    uint64_t round;      /* number of the last APPEND */
    uint64_t term_first; /* index of the first entry of the own term */
    bool clock_suspected;
    bool disk_transfer_tried;       /* because the local disk is full */
    uint64_t cut_due_ms, cut_index; /* index of the last cut or expiry in this term */
    uint64_t elected_ms;
    uint64_t feature_level;             /* applied here; 0: storage has not reported it */
    uint64_t erasure_ts, erased_ts;     /* the newest erasure: applied, and finished here */
    uint64_t erasure_index;             /* the last entry that it removes */
    uint64_t feature_index;             /* of the last entry of this term that raises it */
    uint64_t idle_index, idle_since_ms; /* the log has ended there since then */
    uint64_t check_due_ms;              /* of quorum and disk, also when no heartbeat is due */
    struct transfer {
        bool running, timeout_now_sent;
        uint32_t target;
        uint64_t last; /* index of the log, which does not grow meanwhile */
        uint64_t due_ms;
        struct bytes held; /* proposals that wait for the result */
    } transfer;
    struct open_writes {
        struct open_write *at; /* in the order of their arrival */
        uint32_t count;
        struct writer_shares shares;
        uint64_t due_ms;      /* not above the first end */
        uint64_t flushed;     /* last log index at the last flush */
        struct bytes refused; /* refusals that are not sent yet (open_writes.c) */
    } open_writes;
    struct put_checks {
        uint64_t after;       /* a put is appended only when this log index is applied */
        uint64_t validators;  /* how many the table has that is applied here */
        bool has_checker;     /* the process that asks them is there */
        uint64_t ticket;      /* the last one */
        struct put_check *at; /* in the order of their arrival */
        uint32_t count;
        struct writer_shares shares;
    } put_checks;
    struct reads {
        struct read_request at[RAFT_READS_MAX]; /* those of the current round first */
        uint32_t count, in_round;
        uint64_t index; /* the reply to the current round */
        uint64_t round; /* only replies to later appends confirm it */
    } reads;
    struct membership {
        uint32_t transfers_tried; /* because this node is to leave */
        uint64_t transfer_due_ms; /* when it leaves without one; 0: not decided yet */
    } membership;

    /* snapshots, at the leader and at the receiver (catchup.h) */
    uint64_t first_index; /* of the log in storage, when it was loaded */
    uint64_t catchup_entries, catchup_rate, catchup_budget, catchup_refilled_ms, catchup_attempts;
    uint64_t growth_bytes_s;                /* of the log, in the last whole second */
    uint64_t growth_since_ms, growth_after; /* the time and the log index that began this one */
    uint64_t proposed_ms;                   /* the last proposal */
    uint32_t snapshot_slot;
    uint64_t snapshot_to, snapshot_to_incarnation;
    uint64_t incoming_offset, incoming_size;

    /* bootstrap, and nodes that are not in the configuration */
    uint64_t meet_due_ms;
    bool note_is_new; /* created here, and sent as soon as it is durable */
    struct pending_noted {
        bool pending;
        uint32_t slot;
        uint64_t to, to_incarnation;
    } noted;
    bool joins; /* waits to be added instead of bootstrapping */
    bool joins_by_itself;
    uint8_t leader_cluster[CLUSTER_ID_SIZE]; /* used while there is no configuration here */
    bool leader_history_known; /* its history is used while this node is not in the own log */
    uint64_t leader_history;
    const char *outside_reason; /* of ROLE_OUTSIDE */
    uint8_t outside_cluster[CLUSTER_ID_SIZE];

    bool commit_is_delayed; /* by throttle.h */
    uint64_t admitted_ms;   /* when it last allowed a commit */
    struct raft_counters counters;
};

/* --- outputs --- */

struct raft_output *core_emit(struct raft *raft, enum raft_output_kind kind);

/* Lends a message to storage, zeroed but for its type. */
struct message *core_storage_message(struct raft *raft, enum message_type type);

/* Lends a message to the member in `slot`, with its head. VOTE to APPENDED are promises: they may
 * leave only while the ballot is durable (I2). */
struct message *core_send(struct raft *raft, uint32_t slot, enum message_type type);

/* The same for a reply: it goes to the node and incarnation that sent the request. */
struct message *core_reply(struct raft *raft, uint32_t slot, uint64_t to, uint64_t to_incarnation,
                           enum message_type type);

/* Lends a text until the next step; NULL: this step has printed too much already. */
const char *core_print(struct raft *raft, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void core_warn(struct raft *raft, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The node must stop: all further inputs are ignored. */
void core_fatal(struct raft *raft, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* --- ballot --- */

/* True if the term, the vote and the note are on disk as they are here. */
bool core_ballot_is_durable(const struct raft *raft);
void core_set_term(struct raft *raft, uint64_t term, uint64_t vote);
void core_emit_ballot(struct raft *raft); /* if it has changed */

/* --- configuration --- */

/* Lends the active configuration: the last one in the log, else the note. Count 0: none. */
const struct members *core_members(const struct raft *raft);

void core_add_config(struct raft *raft, struct span record);

/* Lends the cluster id: of the active configuration, else of the leader. Zeros: none. */
const uint8_t *core_cluster(const struct raft *raft);

/* The history for the heads of messages; 0: the first one of the cluster. A node that gets the
 * log from its start uses the leader's, because its own log does not name it yet. */
uint64_t core_history(const struct raft *raft);

/* Log index of the active configuration; 0: it is the note, or there is none. */
uint64_t core_config_index(const struct raft *raft);

/* True if this node votes in the active configuration. */
bool core_votes(const struct raft *raft);
bool core_is_replica(const struct raft *raft);

/* Returns the newest committed entry, or zero if this node is not a replica. */
struct raft_commit_point core_replica_commit(const struct raft *raft);

/* Slot of a key, known or new. If all slots are taken, a server that is not a member loses its
 * slot; -1: there is none. */
int core_slot(struct raft *raft, const uint8_t key[RAFT_KEY_SIZE], const char *endpoint);

/* True if the sender is the member in this slot, also by its incarnation (I11), or was one until it
 * was removed. Whether it votes is in peer->votes. */
bool core_is_member(const struct raft *raft, uint32_t slot, const struct peer_head *head);

/* --- roles --- */

/* Ends leadership or candidacy. The new role is follower; or bootstrap, while the log is empty; or
 * outside, if this node is no member. */
void core_step_down(struct raft *raft);
void core_set_leader(struct raft *raft, uint32_t slot);
void core_restart_election(struct raft *raft); /* with a new random timeout */

/* Returns a time between the two, or a longer one if the nearest majority is far away. */
uint64_t core_random_timeout_ms(struct raft *raft, uint64_t min_ms, uint64_t max_ms);

/* True if this node leaves leadership to others, and there are others. */
bool core_is_drained(const struct raft *raft);
uint64_t core_random(struct raft *raft, uint64_t below);

/* True while leadership is being transferred: the log must not grow (I14). */
static inline bool core_is_transferring(const struct raft *raft)
{
    return raft->transfer.running;
}

/* Removes all entries behind `index`, and what is known of them. */
void core_truncate(struct raft *raft, uint64_t index);

/* Refuses proposals, towards the api (slot RAFT_SELF) or a peer. */
void core_refuse(struct raft *raft, uint32_t slot, const struct peer_head *head,
                 struct span records, enum err err);
/* The same with a sentence for the client, lent until the next step. */
void core_refuse_saying(struct raft *raft, uint32_t slot, const struct peer_head *head,
                        struct span records, enum err err, struct span detail);

/* The cell of the table of rules, for tests. */
raft_rule *raft_rule_at(enum raft_role role, enum raft_column column);

#endif
