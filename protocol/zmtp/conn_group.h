/* conn_group.h - connections that share a budget for buffered bytes and for CPU time, such as those
 * of one client.
 *
 * A connection joins a group with conn_set_group (zmtp_socket.h), and leaves the group when the
 * connection closes. */
#ifndef PROTOCOL_ZMTP_CONN_GROUP_H
#define PROTOCOL_ZMTP_CONN_GROUP_H

#include "common/cpu_budget.h"

/* A connection whose incomplete message is smaller than this is never closed for exceeding
 * `incomplete_max`. */
enum { CONN_GROUP_INCOMPLETE_MIN = 16384 };

/* When a request is rejected for exceeding a limit, the CPU time of the group's next time slices
 * (conn_turns.h) is charged at a multiple of its real cost. This constant is the number of those
 * slices. Penalizing several slices slows down all requests of a client that keeps exceeding a
 * limit. */
enum { CONN_GROUP_REJECTED_SLICES = 8 };

struct conn;

/* The state for scheduling the group's time slices; see conn_turns.h. */
struct conn_group_turns {
    struct cpu_share share;
    /* The group has used `used_us` in iteration number `loop_turn` of the event loop. */
    uint64_t loop_turn, used_us;
    uint32_t rejected_slices;  /* the slices still to be charged at the higher cost */
    struct conn *first, *last; /* the paused connections */
    struct conn_group *next;   /* the next group that has paused connections */
};

struct conn_group {
    /* The group's share of the CPU time while another group is active, or 0 for no limit. */
    uint64_t cpu_percent;
    struct conn_group_turns turns;
    uint64_t count;
    /* The bytes still waiting to be sent, and their limit. At the limit, a connection that has
     * unsent bytes is not writable. */
    uint64_t unsent, unsent_max;
    /* The bytes of partly received messages, and their limit. A connection that takes the group
     * over the limit is closed. */
    uint64_t incomplete, incomplete_max;
    uint64_t closed; /* connections closed for exceeding `incomplete_max`; the owner may reset it */
    uint64_t queued; /* the memory of messages that wait for subscribers; not part of `unsent` */
    /* Limits the CPU time spent on publishing to the group. Each message advances this timestamp by
     * its cost divided by the group's CPU share. Messages are dropped while the timestamp is too
     * far in the future (conn_publish.c). */
    uint64_t publish_paid_us;
};

#endif
