/* read.h - the requests that change nothing, and the live stream. */
#ifndef API_READ_READ_H
#define API_READ_READ_H

#include "api/core/process.h"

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

request_handler reads_request; /* get, list, scan, estimate, and the requests of key_reads.c */
request_handler reads_head, reads_settings;
/* Begins a read that is allowed: sends the query to storage as soon as enough is applied here. */
void reads_begin(struct api *api, const struct frontend_route *route, uint64_t request,
                 enum message_type verb, const struct read_query *query);
/* Sends the query to storage when it is its turn, or fails the read if storage is not there. */
void reads_query_storage(struct api *api, struct pending_read *pending);
void reads_start_due(struct api *api); /* once per turn: sends the queries whose turn has come */
void reads_on_page(struct api *api, struct pending_read *pending, const struct message_page *page);
link_handler reads_on_keys, reads_on_estimate, reads_on_past;
void reads_on_watch(struct api *api, const struct message_watch_read *result);
void reads_on_effect(struct api *api, const struct effect *effect);
void reads_on_storage_lost(struct api *api);
void reads_check_keys(struct api *api); /* refuses those of clients that lost their rights */
void reads_wake(struct api *api); /* once per turn: continues the reads that waited long enough */
void reads_expire(struct api *api);

/* ---- key_reads.c ----------------------------------------------------------------------------- */

static inline bool key_reads_has(enum message_type verb)
{
    return verb == MESSAGE_WATCH_KEYS || verb == MESSAGE_SCAN_AT || verb == MESSAGE_KEY_HISTORY ||
           verb == MESSAGE_HEAD;
}

/* Fills the message for storage, which is valid until the next reply is made. */
void key_reads_fill_query(struct api *api, struct pending_read *pending, struct message *message);
/* Returns false if the watch needs a query. Otherwise it is answered, or *is_quiet is set: it is to
 * wait for a change after the newest one. */
bool key_reads_answer_from_memory(struct api *api, struct pending_read *pending, bool *is_quiet);
/* Answers a watch, or returns it if it is to wait for a change after *id. */
struct pending_read *key_reads_on_watch(struct api *api, const struct message_watch_read *read,
                                        uint64_t *id);
/* Returns true if the watch has a state, and this node holds back its own (catch_up.h). It then
 * waits at the barrier. If that takes long, key_reads_reply_held tells it to try another node. */
bool key_reads_hold(struct api *api, struct pending_read *pending);
void key_reads_reply_held(struct api *api, struct pending_read *pending);
/* To be called before the state of the node includes the effect. */
void key_reads_on_effect(struct api *api, const struct effect *effect);
/* Answers a read of the past or a head, or returns the head if its search needs another query. */
struct pending_read *key_reads_on_past(struct api *api, const struct message_past_read *read);

/* ---- downloads.c ----------------------------------------------------------------------------- */

typedef void download_reply(struct api *api, const struct message_watch_read *result);

void downloads_open(struct api *api);
void downloads_close(struct api *api);
/* The result goes to the `reply` of downloads_serve, with the ticket of the query. */
void downloads_add(struct api *api, const struct frontend_route *route,
                   const struct message_read_watch *query);
link_handler downloads_on_result;
/* Once per turn, in this order: sends pages to clients, and queries to storage. */
void downloads_serve(struct api *api, download_reply *reply);
void downloads_start_due(struct api *api);
/* Returns false if the query must wait for room in storage. downloads_next_query then returns the
 * read when its query may be sent. Both may lower the size of its page. */
bool downloads_begin_query(struct api *api, struct pending_read *pending);
struct pending_read *downloads_next_query(struct api *api);
/* As reply_finish_read, unless the reply is large and must wait for the network. It is then
 * dropped, and downloads_next_resumed returns the read when it is to ask storage again. */
void downloads_finish_read(struct api *api, struct pending_read *pending, size_t rows_bytes,
                           struct message *reply);
struct pending_read *downloads_next_resumed(struct api *api);
/* Tells a read that waits for its turn that it does. May answer it. */
void downloads_check_waiting(struct api *api, struct pending_read *pending);
void downloads_expire(struct api *api);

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

/* The name of a client that is no operator; empty: it may see all. */
struct span consumers_owner(struct api *api, const struct frontend_route *route);

void consumers_fill_query(struct api *api, struct pending_read *pending, struct message *message);
link_handler consumers_on_read;
link_handler consumers_on_table; /* from storage of an earlier release */

/* Writes the sender's limit of consumers into an ENTRY_CONSUMER, so that all nodes apply the same.
 * The report of a watcher also gets the name and the end of the sender's certificate; the entry
 * then borrows its body from the empty `body`. */
void consumers_set_sender(struct api *api, const struct frontend_route *route, struct entry *entry,
                          struct bytes *body);

/* ---- presence_requests.c --------------------------------------------------------------------- */

request_handler presence_requests_heartbeat, presence_requests_page;
request_handler presence_requests_watch; /* records its name, and passes it to reads_request */

/* ---- status.c -------------------------------------------------------------------------------- */

request_handler status_request;
link_handler status_on_consensus_counters, status_on_storage_counters;
void status_on_consensus_lost(struct api *api);
void status_on_storage_lost(struct api *api);
/* Returns how long this node has been without a leader, or 0 if it has one. */
uint64_t status_contact_ms(const struct api *api);
/* Replies with the counters that are known, and removes the pending request. */
void status_reply(struct api *api, struct pending_read *pending);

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

/* ---- tenant_stream.c ------------------------------------------------------------------------- */

void tenant_stream_open(struct api *api);
void tenant_stream_close(struct api *api);
void tenant_stream_on_topic(void *owner, struct conn *conn, struct span given, bool on);
void tenant_stream_on_left(void *owner, struct conn *conn);
/* Applies the certificate that a key has just presented to its subscriptions. */
void tenant_stream_on_hello(struct api *api, const uint8_t key[KEY_SIZE]);
/* Applies the present permissions and limits to all subscriptions. */
void tenant_stream_check(void *owner);

/* ---- interest.c ------------------------------------------------------------------------------ */

void interest_watch(struct api *api); /* asks storage for its state and its feed */
void interest_raise(struct api *api); /* once per turn */
void interest_lower(struct api *api); /* now and then */

#endif
