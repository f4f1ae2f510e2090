/* key_turns.h - queues the writers of each key, so that they do not conflict with each other. Only
 * the first writer in a queue may proceed; that writer "has the turn".
 *
 * A waiting writer does not block a thread. Any thread may call these functions. */
#ifndef GATEWAY_CLUSTER_KEY_TURNS_H
#define GATEWAY_CLUSTER_KEY_TURNS_H

#include "common/hash_table.h"

#include <pthread.h>

/* One writer's entry in the queue for a key. The caller sets `key` and `owner`, and zeroes the
 * rest. */
struct key_turn {
    struct span key; /* borrowed until key_turns_leave */
    void *owner;
    struct hash_link link;        /* in the table while this writer has the turn */
    struct key_turn *next, *last; /* the queue of waiting writers */
};

struct key_turns {
    pthread_mutex_t lock;
    struct hash_table table;
};

void key_turns_open(struct key_turns *turns);

/* Returns true if the writer gets the turn immediately. Otherwise the writer is queued, and a later
 * key_turns_leave returns its `owner` when its turn comes. */
bool key_turns_enter(struct key_turns *turns, struct key_turn *turn);

/* Returns the owner of the writer that is queued directly after `turn`, or NULL. */
void *key_turns_after(struct key_turns *turns, const struct key_turn *turn);

/* Ends a turn. Returns the owner of the writer whose turn is next, or NULL. */
void *key_turns_leave(struct key_turns *turns, struct key_turn *turn);

#endif
