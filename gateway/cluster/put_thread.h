/* put_thread.h - the thread that writes: all puts share one handle.
 *
 * The puts belong to unrelated requests, so they are not kept in order: one that waits for its
 * quota must not delay the others. A node sees all of them as puts of one key. So that no client
 * uses up the limits of that key, each has only a limited number in flight; its others wait here.
 */
#ifndef GATEWAY_CLUSTER_PUT_THREAD_H
#define GATEWAY_CLUSTER_PUT_THREAD_H

#include "common/worker.h"
#include "gateway/cluster/cluster_access.h"
#include "gateway/cluster/fair_queue.h"
#include "gateway/cluster/key_turns.h"

/* A put, from put_thread_submit until `done` is called, in the thread of the puts. */
struct put {
    struct bytes body;      /* the encoded changes */
    bool is_named;          /* has a txid */
    bool needs_inheritance; /* its token may write it only if deletions inherit tags */
    uint8_t txid[16];
    uint64_t expected;     /* the id in its condition, if it has one */
    uint32_t tries;        /* with other ids, before this one */
    struct fair_item turn; /* the caller sets the client and its limits */
    uint64_t deadline_ms;
    bool missed_turn; /* it was not sent, because its client had too much in flight for too long */
    uint64_t retry_after_ms; /* if it failed because of a quota */
    struct ca_result result;
    void (*done)(struct put *put);
    void *owner;
};

struct put_thread {
    struct worker worker;
    struct queue queue;
    struct fair_queue turns;
    struct key_turns key_turns;   /* for writers that read a key before they submit their put */
    struct key_turns guess_turns; /* of the clients whose plans read keys together */
    const struct cluster_access *access;
    uint64_t log_time_offset_ns; /* atomic: log time less the monotonic clock; 0: not known */
    bool stops;                  /* atomic */
    bool inherits; /* the cluster has the feature level at which deletions inherit tags */
};

MUST_USE enum err put_thread_open(struct put_thread *thread, const struct cluster_access *access);
void put_thread_close(struct put_thread *thread);
void put_thread_submit(struct put_thread *thread, struct put *put);

/* The present for relative times (time_present_ns). This thread knows the cluster's time, because
 * it is always connected. Any thread may ask. */
uint64_t put_thread_present_ns(const struct put_thread *thread);

#endif
