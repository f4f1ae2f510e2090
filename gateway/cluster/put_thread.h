/* put_thread.h - the thread that writes: all puts share one handle.
 *
 * The puts belong to unrelated requests, so they are not kept in order: one that waits for its
 * quota must not delay the others. A node attributes all puts to the gateway's one client key. To
 * keep a single HTTP client from using up the limits of that key, each client may have only a
 * limited number of puts in flight, and its other puts wait here. */
#ifndef GATEWAY_CLUSTER_PUT_THREAD_H
#define GATEWAY_CLUSTER_PUT_THREAD_H

#include "common/worker.h"
#include "gateway/cluster/cluster_access.h"
#include "gateway/cluster/fair_queue.h"
#include "gateway/cluster/key_turns.h"

/* A put. The put thread owns it from put_thread_submit until that thread calls `done`. */
struct put {
    struct bytes body;      /* the encoded changes */
    bool is_named;          /* the put has a txid */
    bool needs_inheritance; /* the token permits this put only if deletions inherit tags */
    uint8_t txid[16];
    uint64_t expected;     /* the id in its condition, if it has one */
    uint32_t tries;        /* the number of earlier attempts, which expected other ids */
    struct fair_item turn; /* the caller sets the client and its limits */
    uint64_t deadline_ms;
    bool missed_turn; /* it was not sent, because its client had too much in flight for too long */
    uint64_t retry_after_ms; /* set if the put failed because of a quota */
    struct ca_result result;
    void (*done)(struct put *put);
    void *owner;
};

struct put_thread {
    struct worker worker;
    struct queue queue;
    struct fair_queue turns;
    struct key_turns key_turns;   /* for writers that read a key before they submit their put */
    struct key_turns guess_turns; /* per client, for plans that read their keys in one batch */
    const struct cluster_access *access;
    uint64_t log_time_offset_ns; /* atomic: log time minus monotonic time; 0 if unknown */
    bool stops;                  /* atomic */
    bool inherits; /* the cluster has the feature level at which deletions inherit tags */
};

MUST_USE enum err put_thread_open(struct put_thread *thread, const struct cluster_access *access);
void put_thread_close(struct put_thread *thread);
void put_thread_submit(struct put_thread *thread, struct put *put);

/* Returns the current time to use for relative times (see time_present_ns). The put thread knows
 * the cluster's time, because it is always connected. Any thread may call this function. */
uint64_t put_thread_present_ns(const struct put_thread *thread);

#endif
