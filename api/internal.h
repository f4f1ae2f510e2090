/* internal.h - the struct of the api process, and what its files call of one another.
 *
 * api.c starts everything and passes each message on. Below it, reads.c, writes.c, status.c,
 * backup.c and the admin files handle requests; node_state.c and subscriptions.c follow what
 * storage and consensus report; reply.c is used by all. */
#ifndef API_INTERNAL_H
#define API_INTERNAL_H

#include "api/accepted_keys.h"
#include "api/answer.h"
#include "api/apply_lag.h"
#include "api/auth.h"
#include "api/feed.h"
#include "api/pending_reads.h"
#include "api/pending_writes.h"
#include "api/member_list.h"
#include "api/quota.h"
#include "api/recent_changes.h"
#include "api/reply_filter.h"
#include "api/usage.h"
#include "api/write_queues.h"
#include "common/service.h"
#include "protocol/latency.h"
#include "protocol/net/frontend.h"
#include "protocol/net/link.h"

/* Leadership of this node, and its stop (admin.c). */
struct admin {
    bool drained;
    bool drained_known; /* consensus has reported it once */
    bool pending;       /* a client waits for the reply of consensus */
    struct frontend_route route;
    uint64_t request, due_ms;
    struct message_transfer transfer; /* that was sent for it */
    bool stopping, transferring;      /* transferring: to stop, and not finished yet */
    uint64_t stop_due_ms, transfer_due_ms;
};

/* The client that waits for a slice of a snapshot (backup.c). */
struct backup {
    bool pending;
    struct frontend_route route;
    uint64_t request, ticket, due_ms;
    uint64_t least_index; /* a new snapshot ends here or later */
    uint64_t asked_ms;    /* when a new one was last requested */
};

/* The newest read index, and the request for the next one (read_barrier.c). */
struct read_barrier {
    uint64_t ticket;
    uint64_t due_ms; /* in flight: when to send it again; else: no request before this */
    bool in_flight;
    uint64_t sent_ms; /* first */
    bool known;       /* up to known_index is all that was committed by known_ms */
    uint64_t known_index, known_ms;
};

/* A client that waits for a change of the members (admin_members.c). */
/* What a request for changes of the membership has asked consensus last (admin_members.c). */
enum member_step { MEMBER_STEP_LIST, MEMBER_STEP_SUBMIT, MEMBER_STEP_CHECK };

struct member_request {
    struct frontend_route route;
    uint64_t request, since, sent_ms, deadline_ms;
    uint64_t ticket;  /* 0: this slot is free */
    struct bytes ops; /* one after the other */
    uint16_t sizes[TEXTS_MAX];
    uint32_t count;
    enum member_step step;
    bool is_answered;    /* a leader has replied to that step */
    bool was_delayed;    /* a step had no such reply in time */
    bool may_be_applied; /* the changes were submitted, and may have taken effect */
    struct usage_hold hold;
    uint64_t index_before; /* the configuration was this one, or older, before they were */
    uint64_t index_after;  /* the configuration in the reply to them; 0: there was no reply */
};

enum { MEMBER_REQUESTS_MAX = 64, ACK_ALL_MAX = 16384 };

/* A put that is done and waits until every voter has stored it (ack_all.c). */
struct ack_all_put {
    struct frontend_route route;
    uint64_t request, due_ms;
    struct effect effect; /* without links and body */
    uint8_t hash[HASH_SIZE];
    struct usage_hold hold;
};

struct ack_all {
    struct ack_all_put *at;
    uint32_t count, timer;
    uint64_t ticket, sent_ms; /* of the request for the members; ticket 0: none is in flight */
};

/* Requests that arrived before the api knew its cluster (hello.c). More are answered at once. */
enum { EARLY_HELLOS_MAX = 1024 };
struct early_hellos {
    struct early_hello {
        struct frontend_route route;
        uint64_t request;
    } at[EARLY_HELLOS_MAX];
    uint32_t count;
    uint64_t until_ms;
};

/* The counters that a process sent last (status.c). */
struct process_counters {
    struct bytes map; /* msgpack; empty: none since the link is up */
    uint64_t at_ms;
};

/* The tags whose newest change storage is asked for at the moment (subscriptions.c). */
struct tag_heads_request {
    uint64_t ticket, sent_ms;
    struct bytes names;
    struct span tags[TEXTS_MAX]; /* in `names` */
    uint32_t count;              /* 0: no request is in flight */
};

/* The limits of client keys (limits.c). */
struct limits {
    struct option_list options;
    struct client_limits of_node; /* from the options */
    struct usage_table usage;
    struct usage *waiting; /* the keys whose queries wait for their turn */
    uint32_t query_timer;
    uint64_t reached[CLIENT_LIMIT_COUNT]; /* how often, since the start of this process */
};

/* The counted connections of the live stream (stream_limits.c). */
struct stream_limits {
    struct stream_connection *by_fd;
    size_t capacity;
    uint64_t check_ms; /* they are not checked for closed ones before this time */
};

/* Since the start of this process; part of the reply to `status`. */
struct api_counters {
    uint64_t puts, puts_done, puts_refused, puts_open, puts_over_quota, proposed_again;
    uint64_t reads, polls, denied;
    struct latency write_latency; /* from the arrival of a write until its outcome is applied */
};

struct api {
    struct service_base base;
    const char *listen, *stream, *keyed_listen, *keyed_stream, *key_file;
    bool plain;

    struct frontend frontend;
    struct early_hellos hellos;
    struct keys keys;               /* of key_file, or of the credentials */
    struct authorities authorities; /* whose certificates are accepted; may be none */
    char *certificate;              /* of this node; NULL: none */
    struct accepted_keys accepted_keys;
    struct reply_filter reply_filter;
    struct member_list member_list;
    char auth_detail[AUTH_DETAIL_MAX];
    uint64_t rights_due_ms;                 /* of the next check for certificates that have ended */
    uint8_t fingerprint_key[HASH_KEY_SIZE]; /* random */
    struct link consensus, apply_thread, state_thread;
    struct node_state state;
    struct pending_writes pending_writes;
    struct pending_writes pending_aborts; /* an abort does not join the put that it ends */
    struct pending_writes pending_rejections;
    struct write_queues write_queues;
    struct quota quota;
    struct limits limits;
    struct stream_limits stream_limits;
    struct pending_reads pending_reads;
    struct recent_changes recent_changes;
    uint64_t watched_until_ms; /* they are kept until then */
    struct admin admin;
    struct backup backup;
    struct read_barrier barrier;
    struct member_request member_requests[MEMBER_REQUESTS_MAX];
    uint64_t member_ticket;
    struct ack_all ack_all;
    struct feed feed;
    struct apply_lag lag;
    struct tag_heads_request tag_heads;
    struct process_counters consensus_counters, storage_counters;
    struct reply_texts texts;
    struct bytes proposals;   /* sent at the end of the turn */
    uint64_t log_now_ms;      /* when state.log_now was reported */
    uint64_t clock_now;       /* the clocks of a majority, as last reported; 0: never */
    uint64_t clock_now_ms;    /* when that was */
    uint64_t revoked_until;   /* see revocation_floor.h */
    uint64_t stale_since_ms;  /* of a replica; 0: it is not stale */
    uint64_t stale_commit;    /* the commit index that a replica knew when it last had no leader */
    uint64_t regained_commit; /* the commit index of the leader that ended that time */
    uint64_t heard_age_ms;    /* contact_ms of leader_is, at log_now_ms; 0: not known */
    uint64_t contact_ms;      /* when a leader was last known */
    uint64_t synced_at;       /* the first commit index that a leader reported */
    bool watching;            /* storage has reported its state, and sends its feed */
    uint32_t interest;        /* the level that storage was told (interest.c) */
    bool interest_fell;       /* it was already too high at the last check */
    struct api_counters counters;
};

/* Handles a request of a client, whose reply goes back by `route`, now or later. */
typedef void request_handler(struct api *api, const struct frontend_route *route,
                             const struct message *message);

/* ---- reply.c --------------------------------------------------------------------------------- */

void reply_send(struct api *api, const struct frontend_route *route, uint64_t request,
                struct message *message);
/* As reply_send, but the client's permissions for the key or prefix of the read apply. Returns
 * false if the reply was lost, or is an error. */
bool reply_to_read(struct api *api, const struct pending_read *pending, struct message *message);
/* `detail` may be NULL: then the sentence of the error is sent. */
void reply_error(struct api *api, const struct frontend_route *route, uint64_t request,
                 enum err err, const char *detail);
/* For a write that quota_admit refused. */
void reply_over_quota(struct api *api, const struct frontend_route *route, uint64_t request,
                      uint64_t wait_ms);

/* ---- listeners.c ----------------------------------------------------------------------------- */

/* Binds the configured endpoints. ERR_CONFIG: explained on stderr.  ERR_SYSTEM: in use. */
/* Checks the options and reads the key file. ERR_CONFIG, and errors of keys_read_file. */
MUST_USE enum err listeners_check(struct api *api);
MUST_USE enum err listeners_check_addresses(const struct api *api); /* this machine has them */
MUST_USE enum err listeners_open(struct api *api, const struct frontend_handlers *handlers);
void listeners_close(struct api *api);
/* May a client with this key connect? `follows`: to the stream. */
bool listeners_key_is_allowed(void *owner, const uint8_t key[KEY_SIZE], bool follows);
/* Now and then: ends what clients read whose certificates have ended. */
/* What a client without a key may not do beyond loopback. */
struct refusal listeners_check_plain(const struct api *api, const struct message *message);
void listeners_expire(struct api *api);
/* Lends the stream endpoint that belongs to the one where this request came in. */
const char *listeners_stream_endpoint(const struct api *api, const struct frontend_route *route);

/* ---- requesters.c ---------------------------------------------------------------------------- */

/* Who sends requests by this route, with the certificate that its connection showed, or else the
 * newest of its key. requesters_of_key always uses the newest. */
struct requester requesters_find(struct api *api, const struct frontend_route *route);
struct requester requesters_of_key(struct api *api, const uint8_t key[KEY_SIZE]);

/* Releases the certificate that a connection showed. */
void requesters_on_detached(void *owner, void *attachment);

/* Verifies the certificate in a hello, if there is one, and attaches it to the connection. */
struct refusal requesters_accept(struct api *api, const struct frontend_route *route,
                                 const struct message_hello *hello);

/* False: its key left the list, or its certificate has ended. */
bool requesters_may_read(struct api *api, const struct frontend_route *route);

/* The certificate that limits this client; NULL: it has none, or may do everything. */
const struct certificate *requesters_limits(struct api *api, const struct frontend_route *route);

/* Lends the rates of this client until its next request; false: its certificate has none. */
bool requesters_rates(struct api *api, const struct frontend_route *route,
                      struct quota_guest *guest);

/* The same by the first bytes of a key, as in log entries. */
bool requesters_writer_rates(struct api *api, const uint8_t *writer, struct quota_guest *guest);

/* Adds to a hello_is what its certificate allows, and what other servers need to know. */
void requesters_fill_hello(struct api *api, const struct frontend_route *route,
                           struct message_hello_is *is);

/* Now and then: asks consensus for the members, whose endpoints clients get with hello. */
void requesters_ask_members(struct api *api);
bool requesters_on_members(struct api *api, const struct message_members_are *are);

/* Leaves out of a reply what the client may not know. `key` is the key or prefix of the
 * request, or empty. */
void requesters_filter(struct api *api, const struct frontend_route *route, struct span key,
                       struct message *message);

/* ---- limits.c -------------------------------------------------------------------------------- */

/* Both return ERR_CONFIG for an invalid option, which is explained on stderr. */
MUST_USE enum err limits_read_options(struct api *api);
MUST_USE enum err limits_open(struct api *api);

/* The limits of a key may have changed. */
void limits_on_clients_changed(struct api *api);
void limits_on_hello(struct api *api, const struct frontend_route *route);

/* The handler `admit` of frontend.h. */
struct conn_group *limits_admit_connection(void *owner, const uint8_t key[KEY_SIZE]);

/* Returns the usage of a client, or NULL if it has no limits or has disconnected. */
struct usage *limits_usage(struct api *api, const struct frontend_route *route);

/* Returns the usage of a key, even if it has no limits, or NULL if the key is neither listed nor
 * has shown a certificate. */
struct usage *limits_usage_of_key(struct api *api, const uint8_t *key);

/* Counts and logs that a client has reached a limit. */
void limits_note_reached(struct api *api, struct usage *usage, enum client_limit limit);

/* Sends the error for a limit. A wait of 0 means E_BUSY, and any other E_QUOTA. */
void limits_reply(struct api *api, const struct frontend_route *route, uint64_t request,
                  struct usage *usage, enum client_limit limit, uint64_t wait_ms);

/* Each of these returns false if the client has reached a limit, and has then sent the error. */
bool limits_check(struct api *api, const struct frontend_route *route, uint64_t request,
                  enum client_limit limit, struct usage_pool pool);
bool limits_check_rate(struct api *api, const struct frontend_route *route, uint64_t request,
                       enum client_limit limit);
bool limits_check_connection(struct api *api, const struct frontend_route *route,
                             const struct message *message);
bool limits_check_reply(struct api *api, const struct frontend_route *route,
                        const struct message *reply);
/* A retry of a write that is still in `writes` is always allowed. */
bool limits_check_write(struct api *api, const struct frontend_route *route, uint64_t request,
                        struct pending_writes *writes, const struct entry *entry);
/* The same for a put. It also keeps the order of a pipeline; see awaited_puts.h. */
bool limits_check_put(struct api *api, const struct frontend_route *route,
                      const struct message *message, const struct entry *entry);

/* Returns false if a committed put may not wait for all voters. Sends no error. */
bool limits_check_ack(struct api *api, const struct frontend_route *route);

/* Counts one item against a limit, until the caller releases it. */
struct usage_hold limits_hold(struct api *api, const struct frontend_route *route,
                              enum client_limit limit);

/* Adds a pending read within the limits of its client. Returns NULL if the client got an error. */
struct pending_read *limits_add_read(struct api *api, const struct frontend_route *route,
                                     uint64_t request, enum message_type verb,
                                     const struct read_query *query);

/* Counts a write that was just added to its table. */
void limits_count_write(struct api *api, const struct frontend_route *route,
                        struct pending_write *write);

/* Counts a log entry of this write that has changed nothing. */
void limits_count_failure(struct api *api, const struct pending_write *write);

/* Counts the entry that records a validator's rejection, for the client of the rejected put. */
void limits_count_rejection(struct api *api, const struct pending_write *put,
                            struct pending_write *rejection);

/* ---- stream_limits.c ------------------------------------------------------------------------- */

void stream_limits_close(struct api *api);

/* The handler `has_stream_room` of frontend.h. */
bool stream_limits_allow_connection(void *owner, const uint8_t key[KEY_SIZE]);

/* Counts the connection, and the topic if it is new. Returns false if the topic must be ignored. */
bool stream_limits_on_subscription(struct api *api, const struct frontend_subscriber *subscriber,
                                   struct span topic);

/* ---- cpu_limits.c ---------------------------------------------------------------------------- */

request_handler cpu_limits_note_request;

/* Returns true if the client has a share of the CPU time, and another client is active. */
bool cpu_limits_is_competing(struct api *api, const struct frontend_route *route);

/* Returns false, and sends the error, if the put is large and the client has used up its time for
 * rejected ones. If the put is rejected later in its checks, pass `*began_us` on. */
bool cpu_limits_check_put(struct api *api, const struct frontend_route *route,
                          const struct message *message, uint64_t *began_us);
void cpu_limits_count_rejection(struct api *api, const struct frontend_route *route,
                                uint64_t began_us);

/* Returns true if the query may be sent to storage. Otherwise cpu_limits_next_query returns it when
 * its turn has come; call that in each turn of the loop until it returns NULL. */
bool cpu_limits_begin_query(struct api *api, struct pending_read *pending);
struct pending_read *cpu_limits_next_query(struct api *api);

/* Sets the time limit of a query that is being sent, and may lower `*bytes`, which may be NULL. */
void cpu_limits_shorten(struct api *api, struct pending_read *pending, uint64_t *limit_us,
                        uint64_t *bytes);

/* Counts the reply of storage. Returns the cost in microseconds if the client has asked for it. */
uint64_t cpu_limits_end_query(struct api *api, struct pending_read *pending, uint64_t cpu_us,
                              uint64_t rows, size_t reply_bytes);

/* ---- subscriptions.c ------------------------------------------------------------------------- */

void subscriptions_open(struct api *api);
void subscriptions_close(struct api *api);
/* Somebody subscribed to a topic (`on`), or nobody is left. */
void subscriptions_on_topic(void *owner, struct span topic, bool on,
                            const struct frontend_subscriber *subscriber);
/* From now on, the feed of storage contains changes. */
void subscriptions_resume(struct api *api);
/* Asks storage for the newest change of followed tags where it is unknown. Does nothing while such
 * a request is in flight. */
void subscriptions_request_tag_heads(struct api *api);
link_handler subscriptions_on_tag_heads;
void subscriptions_on_storage_lost(struct api *api);
void subscriptions_publish_progress(void *owner); /* a timer */

/* ---- interest.c ------------------------------------------------------------------------------ */

void interest_watch(struct api *api); /* asks storage for its state and its feed */
void interest_raise(struct api *api); /* once per turn */
void interest_lower(struct api *api); /* now and then */

/* ---- node_state.c ---------------------------------------------------------------------------- */

void node_state_open(struct api *api);
void node_state_update(struct api *api); /* what depends on time */
link_handler node_state_on_leader, node_state_on_watching, node_state_on_feed;
link_event node_state_on_consensus_lost, node_state_on_storage_lost;

/* ---- ack_all.c ------------------------------------------------------------------------------- */

void ack_all_open(struct api *api);
void ack_all_close(struct api *api);
/* Replies to a put that is done when every voter has stored it. False: too many wait. */
bool ack_all_add(struct api *api, const struct write_waiter *waiter, const struct effect *effect,
                 const uint8_t hash[HASH_SIZE]);
link_handler ack_all_on_members; /* also to the requests of admin_members.c */

/* ---- log_time.c ------------------------------------------------------------------------------ */

/* Log time of this moment; the own clock while no leader has reported it. */
uint64_t log_time_now(const struct api *api);

/* The time by which certificates expire: that of the clocks of a majority, or of the local clock
 * until a leader has reported it. It is never so early that a dropped revocation would matter. */
uint64_t log_time_for_certificates(const struct api *api);

/* ---- writes.c -------------------------------------------------------------------------------- */

request_handler writes_put;
void writes_abort(struct api *api, const struct frontend_route *route, uint64_t request,
                  const struct entry *entry);
void writes_refuse_all(struct api *api, struct pending_write *write, enum err err,
                       const char *detail);
void writes_refuse(struct api *api, struct pending_write *write, enum err err, const char *detail);
void writes_refuse_over_quota(struct api *api, struct pending_write *write, uint64_t wait_ms);
/* Replies with `err` if no copy of the write is in flight, and with E_OPEN otherwise. */
void writes_give_up(struct api *api, struct pending_write *write, enum err err, const char *detail);
bool writes_may_propose(const struct api *api);
void writes_propose(struct api *api, struct pending_write *write);
/* After a change of leader, of the link to it, or a restart of consensus. */
void writes_propose_again(struct api *api);
void writes_give_up_all(struct api *api, const char *detail); /* this node, from the cluster */
void writes_expire(struct api *api);
void writes_flush(struct api *api); /* sends the proposals of this turn */

/* ---- write_replies.c ------------------------------------------------------------------------- */

void writes_on_effect(struct api *api, const struct effect *effect);
link_handler writes_on_outcomes;
/* The change of a pending put, which contains the hash for the reply. */
void writes_on_page(struct api *api, struct pending_read *pending, const struct message_page *page);
/* After a restart of storage: what happened to the pending writes meanwhile? */
void writes_request_outcomes(struct api *api);
void writes_answer_put(struct api *api, const struct frontend_route *route, uint64_t request,
                       uint64_t body_hash, const struct effect *effect);
void writes_answer_outcome(struct api *api, const struct frontend_route *route, uint64_t request,
                           const struct effect *effect);

/* ---- outcome_requests.c ---------------------------------------------------------------------- */

request_handler outcomes_request;
link_handler outcomes_on_reply;
void outcomes_look_up_refused(struct api *api, const struct write_waiter *waiter,
                              const struct entry *entry, enum err err, struct span detail);

/* ---- write_refusals.c ------------------------------------------------------------------------ */

link_handler writes_on_refused;
/* Replies with `err`, unless an earlier copy of the write is in the log and decides the reply. */
void writes_refuse_unless_done(struct api *api, struct pending_write *write, enum err err,
                               struct span detail);

/* ---- deletions.c ----------------------------------------------------------------------------- */

void deletions_flush(struct api *api); /* once per turn */
link_handler deletions_on_tags;

/* ---- read_barrier.c -------------------------------------------------------------------------- */

void read_barrier_open(struct api *api);
void read_barrier_flush(struct api *api); /* once per turn, while reads are pending */
void read_barrier_retry(struct api *api); /* after a change of leader, as for writes */
link_handler read_barrier_on_reply;
/* False: the read is not linearizable, or a read index is known that is new enough for it. */
bool read_barrier_is_needed(const struct api *api, const struct read_query *query);
/* True: all that was committed when the request came is applied here. */
bool read_barrier_is_done(const struct api *api, const struct pending_read *pending);

/* ---- reads.c --------------------------------------------------------------------------------- */

request_handler reads_get, reads_list, reads_scan, reads_estimate, reads_head;
request_handler reads_settings;
request_handler reads_keys; /* the requests of key_reads.c */
/* Begins a read that is allowed: sends the query to storage as soon as enough is applied here. */
void reads_begin(struct api *api, const struct frontend_route *route, uint64_t request,
                 enum message_type verb, const struct read_query *query);
/* Sends the query to storage when it is its turn, or fails the read if storage is not there. */
void reads_query_storage(struct api *api, struct pending_read *pending);
void reads_start_due(struct api *api); /* once per turn: sends the queries whose turn has come */
void reads_on_page(struct api *api, struct pending_read *pending, const struct message_page *page);
link_handler reads_on_keys, reads_on_estimate, reads_on_watch;
void reads_on_effect(struct api *api, const struct effect *effect);
void reads_on_storage_lost(struct api *api);
void reads_check_keys(struct api *api); /* refuses those of clients that lost their rights */
void reads_wake(struct api *api); /* once per turn: continues the reads that waited long enough */
void reads_expire(struct api *api);

/* ---- key_reads.c ----------------------------------------------------------------------------- */

static inline bool key_reads_has(enum message_type verb)
{
    return verb == MESSAGE_WATCH_KEYS || verb == MESSAGE_SCAN_AT || verb == MESSAGE_KEY_HISTORY;
}

/* Fills the message for storage, which is valid until the next reply is made. */
void key_reads_fill_query(struct api *api, struct pending_read *pending, struct message *message);
/* Returns false if the watch needs a query. Otherwise it is answered, or *is_quiet is set: it is to
 * wait for a change after the newest one. */
bool key_reads_answer_from_memory(struct api *api, struct pending_read *pending, bool *is_quiet);
/* Answers a watch, or returns it if it is to wait for a change after *id. */
struct pending_read *key_reads_on_watch(struct api *api, const struct message_watch_read *read,
                                        uint64_t *id);
/* To be called before the state of the node includes the effect. */
void key_reads_on_effect(struct api *api, const struct effect *effect);
link_handler key_reads_on_past;

/* ---- checkpoint_replies.c -------------------------------------------------------------------- */

request_handler checkpoints_request;
/* If the reply is E_TRUNCATED, adds the checkpoint from which this read can start. */
void checkpoints_offer(struct api *api, const struct message_read *read, struct message *reply);
/* The table has changed. ERR_BAD_MESSAGE: not a table. */
MUST_USE enum err checkpoints_on_feed(struct api *api, struct span saved);

/* ---- table_requests.c ------------------------------------------------------------------------ */

request_handler tables_list; /* for the listing of any table of which the api has a copy */
request_handler consumers_request;

/* ---- consumer_reads.c ------------------------------------------------------------------------ */

static inline bool consumers_has(enum message_type verb)
{
    return verb == MESSAGE_CONSUMERS || verb == MESSAGE_CONSUMER_PAGE;
}

void consumers_fill_query(struct api *api, struct pending_read *pending, struct message *message);
link_handler consumers_on_read;
link_handler consumers_on_table; /* from storage of an earlier release */

/* Writes the sender's limit of consumers into an ENTRY_CONSUMER, so that all nodes apply the same.
 */
void consumers_set_limit(struct api *api, const struct frontend_route *route, struct entry *entry);

/* ---- hello.c --------------------------------------------------------------------------------- */

void hello_open(struct api *api);
request_handler hello_request;
void hello_reply_to_early(struct api *api); /* in each turn of the loop */

/* ---- status.c -------------------------------------------------------------------------------- */

request_handler status_request;
link_handler status_on_consensus_counters, status_on_storage_counters;
void status_on_consensus_lost(struct api *api);
void status_on_storage_lost(struct api *api);
/* Replies with the counters that are known, and removes the pending request. */
void status_reply(struct api *api, struct pending_read *pending);
bool status_is_ready(const struct api *api); /* clients may send new work here */

/* ---- admin.c --------------------------------------------------------------------------------- */

request_handler admin_request;
link_handler admin_on_transferred;
void admin_on_consensus_up(struct api *api);
void admin_on_consensus_lost(struct api *api);
void admin_set_drained(struct api *api, bool drained); /* as consensus reports it */
void admin_stop(void *owner);                          /* SIGTERM */
void admin_refuse_stopping(struct api *api, const struct frontend_route *route, uint64_t request);
void admin_expire(struct api *api);
void admin_flush(struct api *api); /* ends the process when its work is done */

/* ---- admin_members.c ------------------------------------------------------------------------- */

request_handler admin_members_request;
link_handler admin_members_on_reply;
void admin_members_expire(struct api *api);
void admin_members_close(struct api *api);

/* ---- backup.c -------------------------------------------------------------------------------- */

request_handler backup_request;
link_handler backup_on_part;
void backup_on_storage_lost(struct api *api);
void backup_expire(struct api *api);

#endif
