/* change_ring.h - the newest changes, encoded once for all who follow the log.
 *
 * One thread adds the changes (change_follower.h). Consumers are event streams and long polls: each
 * has a position, and no queue. A consumer that the ring cannot serve reads from the cluster. Ids
 * have gaps if the gateway's credentials do not permit it to read every change. A consumer that
 * selects by key reads such gaps from the cluster, because permissions by key may cover them. While
 * it waits, changes of other keys cost nothing for it. */
#ifndef GATEWAY_CLUSTER_CHANGE_RING_H
#define GATEWAY_CLUSTER_CHANGE_RING_H

#include "common/bytes.h"
#include "gateway/cluster/key_waiters.h"
#include "gateway/http/tokens.h"
#include "protocol/log/cursor.h"
#include "protocol/log/filter.h"

#include <pthread.h>

enum { RING_BYTES_MAX = 16 << 20, RING_PAUSE_MS = 250, RING_CONFIRMED_MS = 1000 };

/* Copies a cursor of the client library. */
static inline void ring_copy_cursor(char to[CURSOR_TEXT_MAX], const char *cursor)
{
    size_t size = strnlen(cursor, CURSOR_TEXT_MAX - 1);
    memcpy(to, cursor, size);
    to[size] = '\0';
}

struct ring_item {
    uint64_t id, ts;
    char cursor[CURSOR_TEXT_MAX]; /* behind this change */
    struct texts tags;            /* to be matched when it is added; they are lent by the row */
    struct span key;
    struct span json;
};

/* A position: all changes up to `id` were looked at. */
struct ring_position {
    uint64_t id;
    char cursor[CURSOR_TEXT_MAX];
};

/* A position that a node has reported as the end of a put. */
struct ring_confirmation {
    struct ring_position position;
    uint64_t received_ms;
    bool is_stale; /* the node had no leader */
};

struct ring_consumer {
    struct ring_consumer *next, **at; /* in the list of the ring */
    struct ring_position position;
    uint64_t permissions; /* with which it last read from the cluster */
    uint64_t since_time;  /* earlier changes do not match */
    struct filter filter; /* points to the lists of the request */
    bool by_key;          /* changes must also match waiter.filter; set before ring_join */
    struct key_waiter waiter;
    bool (*ignores)(struct span key); /* may be NULL; changes of these keys do not match */
    const struct rights *rights;      /* NULL: there are no tokens */
    bool only_own_keys;               /* changes match only if `rights` cover their keys */
    bool needs_leader;                /* see ring_wake_without_leader */
    uint64_t due_ms;                  /* wakes then at the latest */
    bool waits, ended;                /* ended: by ring_end */
    void (*wake)(void *owner);    /* called with the lock of the ring: it must not call the ring */
    void (*suspend)(void *owner); /* the same, when it begins to wait */
    void *owner;
};

struct ring_stored;

struct ring {
    pthread_mutex_t lock;
    pthread_cond_t has_consumers;
    struct ring_stored **items; /* `count` of them from `first` on, modulo `capacity` */
    uint64_t capacity, first, count;
    uint64_t base;             /* the ring has all readable changes after this id ... */
    struct ring_position head; /* ... and up to this position */
    uint64_t permissions;      /* with which the changes were read */
    size_t bytes;
    bool live;                          /* false: no changes are being added */
    uint64_t hidden_id;                 /* the newest change that is missing in the ring; 0: none */
    struct ring_confirmation confirmed; /* a `received_ms` of 0: there is none */
    struct ring_consumer *consumers[2]; /* indexed by `by_key` */
    /* Consumers by key that wait at the head. Their positions move only when they are removed. */
    struct key_waiters waiters;
    uint64_t consumer_count;
};

void ring_open(struct ring *ring);
void ring_close(struct ring *ring);

/* ---- for the follower ------------------------------------------------------------------------ */

/* Waits up to wait_ms until there is a consumer. */
bool ring_wait_consumers(struct ring *ring, uint32_t wait_ms);

/* Empties the ring and starts after this position. `permissions` identifies the credentials with
 * which the changes are read: the ring only serves consumers that have read with the same. */
void ring_begin(struct ring *ring, const struct ring_position *base, uint64_t permissions);
void ring_add(struct ring *ring, const struct ring_item *item);

/* Notes that there is no further readable change up to this position. */
void ring_advance(struct ring *ring, const struct ring_position *position);

/* Until the next ring_begin, all consumers read from the cluster. */
void ring_stop(struct ring *ring);

/* ---- for consumers --------------------------------------------------------------------------- */

void ring_join(struct ring *ring, struct ring_consumer *consumer);
void ring_leave(struct ring *ring, struct ring_consumer *consumer);

enum ring_state {
    RING_READ,   /* `take` got something */
    RING_AT_END, /* nothing is left */
    RING_BEHIND, /* the ring begins later, is stopped, or is of other credentials or another log */
    RING_ENDED,
};

/* Lends each matching change behind the position to `take`, and moves the position, until `take`
 * returns false. `take` must not call the ring. */
enum ring_state ring_read(struct ring *ring, struct ring_consumer *consumer,
                          bool (*take)(void *owner, const struct ring_item *item), void *owner);

/* Begins to wait for a change that matches. False: there is something to do already. */
bool ring_wait(struct ring *ring, struct ring_consumer *consumer, uint64_t due_ms);

/* For a consumer that is behind, but found nothing in the cluster: begins to wait until reading
 * there is worth another try. Returns false if the ring can serve it by now. */
bool ring_pause(struct ring *ring, struct ring_consumer *consumer, uint64_t now_ms);

/* Begins to wait until this time at the latest, even if there are changes to read. Returns false if
 * the consumer has ended. */
bool ring_sleep(struct ring *ring, struct ring_consumer *consumer, uint64_t due_ms);

bool ring_has_ended(struct ring *ring, const struct ring_consumer *consumer);

/* Shares the confirmation of the consumer's position with the other consumers. */
void ring_confirm(struct ring *ring, const struct ring_consumer *consumer,
                  const struct ring_confirmation *confirmed);

/* Finds a confirmation between `min_id` and the consumer's position that is not older than
 * RING_CONFIRMED_MS. Returns false if there is none. */
bool ring_find_confirmed(struct ring *ring, const struct ring_consumer *consumer, uint64_t min_id,
                         uint64_t now_ms, struct ring_confirmation *confirmed);

/* Wakes the consumer if it waits. With `ends`, it never waits again. */
void ring_interrupt(struct ring *ring, struct ring_consumer *consumer, bool ends);

/* Copies the position of a consumer that does not wait. It has moved on during a wait. */
struct ring_position ring_position(struct ring *ring, const struct ring_consumer *consumer);

/* Wakes those that are due. */
void ring_tick(struct ring *ring, uint64_t now_ms);

/* Wakes those that have `needs_leader`. */
void ring_wake_without_leader(struct ring *ring);

/* Ends all consumers whose rights are gone; with NULL, all of them. */
void ring_end(struct ring *ring, const struct tokens *tokens);

uint64_t ring_consumers(struct ring *ring);

#endif
