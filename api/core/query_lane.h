/* query_lane.h - PURE: the queries of one client that wait for storage, or are running there.
 *
 * Storage runs queries in the order of their arrival. So that no client delays the others for long,
 * each client has only a few queries in storage at a time, and the rest wait here, in order.
 * cpu_limits.c decides when the next one starts. */
#ifndef API_CORE_QUERY_LANE_H
#define API_CORE_QUERY_LANE_H

#include "common/cpu_budget.h"

struct pending_read;

/* A query's position in a lane. A zeroed struct is in no lane. */
struct query_turn {
    struct query_lane *lane;
    struct pending_read *read;
    struct query_turn *previous, *next;
    bool is_running;
};

/* Zeroed is empty. */
struct query_lane {
    struct query_turn *first, *last; /* the list of waiting queries */
    uint32_t running;
    uint64_t recent_us; /* the highest cost among the last few queries; 0: none has ended yet */
    struct cpu_share share;
    struct cpu_stalls stalls;
};

/* Appends a query to the list of waiting queries. */
void query_lane_add(struct query_lane *lane, struct query_turn *turn, struct pending_read *read);

/* Returns the first waiting query, which then counts as running. At least one query must be
 * waiting. */
struct pending_read *query_lane_start(struct query_lane *lane);

/* Call this with the cost of each query that has ended. */
void query_lane_note_cost(struct query_lane *lane, uint64_t cost_us);

/* Returns true if the running queries and one more are expected to take at most `total_us`
 * together. */
bool query_lane_fits(const struct query_lane *lane, uint64_t total_us);

/* Removes a waiting or running query. Does nothing if it is in no lane. */
void query_lane_remove(struct query_turn *turn);

#endif
