/* query_lane.h - PURE: a "lane" tracks one client's storage queries, both waiting and running.
 *
 * Storage runs queries in the order of their arrival. So that no client delays the others for long,
 * each client has only a few queries in storage at a time, and the rest wait here, in order.
 * cpu_limits.c decides when the next query starts. */
#ifndef API_CORE_QUERY_LANE_H
#define API_CORE_QUERY_LANE_H

#include "common/cpu_budget.h"

struct pending_read;

/* A query's position in a lane. A zeroed struct means that the query is not in any lane. */
struct query_turn {
    struct query_lane *lane;
    struct pending_read *read;
    struct query_turn *previous, *next;
    bool is_running;
};

/* A zeroed struct is an empty lane. */
struct query_lane {
    struct query_turn *first, *last; /* the list of waiting queries */
    uint32_t running;
    /* The highest CPU cost among recent queries, decaying with each query; 0 if no query has ended
     * yet. */
    uint64_t recent_us;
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
