/* conn_group.h - connections that share a budget for buffered bytes and for CPU time, such as those
 * of one client.
 *
 * A connection joins a group with conn_set_group (zmtp_socket.h), and leaves it when it ends. */
#ifndef PROTOCOL_ZMTP_CONN_GROUP_H
#define PROTOCOL_ZMTP_CONN_GROUP_H

#include "common/cpu_budget.h"

/* A connection whose incomplete message is smaller than this is never closed for exceeding
 * `incomplete_max`. */
enum { CONN_GROUP_INCOMPLETE_MIN = 16384 };

/* When a request is rejected for exceeding a limit, this many of the group's time slices
 * (conn_turns.h) are charged at the higher rate for rejected work. Charging several slices slows
 * down all requests of a client that keeps exceeding a limit. */
enum { CONN_GROUP_REJECTED_SLICES = 8 };

struct conn;

/* How the group takes turns with the others; see conn_turns.h. */
struct conn_group_turns {
    struct cpu_share share;
    uint64_t loop_turn, used_us; /* the group has used `used_us` in turn `loop_turn` of the loop */
    uint32_t rejected_slices;    /* this many of the next slices count as rejected work */
    struct conn *first, *last;   /* the paused connections */
    struct conn_group *next;     /* the next group that has paused connections */
};

struct conn_group {
    uint64_t cpu_percent; /* the group's CPU share while another group is active; 0: no limit */
    struct conn_group_turns turns;
    uint64_t count;
    /* The bytes still waiting to be sent, and their limit. At the limit, a connection that has
     * unsent bytes is not writable. */
    uint64_t unsent, unsent_max;
    /* Bytes of messages that have arrived in part. A connection that exceeds the maximum is closed.
     */
    uint64_t incomplete, incomplete_max;
    uint64_t closed; /* connections closed for exceeding `incomplete_max`; the owner may reset it */
    uint64_t queued; /* the memory of messages that wait for subscribers; not part of `unsent` */
    /* Rate-limits publishing: the time by which the group, at its CPU share, will have earned the
     * CPU time that was already spent publishing to it. */
    uint64_t publish_paid_us;
};

#endif
