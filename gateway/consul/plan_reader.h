/* plan_reader.h - reads keys from the cluster for a plan (see struct plan_source in plan.h).
 *
 * Only the first read asks the leader for the newest state. Later reads are served locally by the
 * node that served the first. */
#ifndef GATEWAY_CONSUL_PLAN_READER_H
#define GATEWAY_CONSUL_PLAN_READER_H

#include "gateway/consul/plan.h"

struct plan_reader {
    struct plan_source source;
    struct ca *ca;
    bool is_linearizable;
    bool has_failed; /* the error is in ca_last_error */
    bool has_point;
    struct ca_point point;
    uint32_t read_count;
    uint64_t history; /* the history seen by the first read; 0 if unknown */
};

/* The reader borrows the handle. plan_reader_close leaves the handle's reads linearizable if
 * `is_linearizable` was set. */
void plan_reader_open(struct plan_reader *reader, struct ca *ca, bool is_linearizable);
void plan_reader_close(struct plan_reader *reader);

/* Pins later reads to the current state, so that they do not see newer writes. Like the functions
 * of the source, it returns ERR_UNREACHABLE and sets `has_failed` after any error of the handle. */
MUST_USE enum err plan_reader_fix_point(struct plan_reader *reader);

/* Returns the history id to include in the conditions of the plan's put, or 0 if the cluster does
 * not support history ids in conditions. */
uint64_t plan_reader_history(const struct plan_reader *reader);

/* Returns true if all reads so far are known to have seen the keys at the same log position. */
bool plan_reader_saw_one_state(const struct plan_reader *reader);

#endif
