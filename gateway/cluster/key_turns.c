#include "gateway/cluster/key_turns.h"

void key_turns_open(struct key_turns *turns)
{
    pthread_mutex_init(&turns->lock, NULL);
}

bool key_turns_enter(struct key_turns *turns, struct key_turn *turn)
{
    pthread_mutex_lock(&turns->lock);
    struct key_turn *first = hash_table_find(&turns->table, turn->key);
    if (first == NULL) {
        hash_table_add(&turns->table, &turn->link, turn->key, turn);
        turn->last = turn;
    } else {
        first->last->next = turn;
        first->last = turn;
    }
    pthread_mutex_unlock(&turns->lock);
    return first == NULL;
}

void *key_turns_after(struct key_turns *turns, const struct key_turn *turn)
{
    pthread_mutex_lock(&turns->lock);
    const struct key_turn *next = turn->next;
    pthread_mutex_unlock(&turns->lock);
    return next != NULL ? next->owner : NULL;
}

void *key_turns_leave(struct key_turns *turns, struct key_turn *turn)
{
    pthread_mutex_lock(&turns->lock);
    struct key_turn *next = turn->next;
    if (next != NULL) {
        hash_table_add(&turns->table, &next->link, next->key, next);
        next->last = turn->last;
    }
    hash_table_remove(&turns->table, &turn->link);
    pthread_mutex_unlock(&turns->lock);
    return next != NULL ? next->owner : NULL;
}
