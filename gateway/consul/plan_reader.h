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
    bool has_failed; /* a read has failed; ca_last_error returns the error */
    bool has_point;
    struct ca_point point;
    uint32_t read_count;
    /* The cluster's history id, which changes with a restore, as seen by the first read. 0 if
     * unknown. */
    uint64_t history;
};

/* The reader borrows the handle. plan_reader_close leaves the handle's reads linearizable if
 * `is_linearizable` was set. */
void plan_reader_open(struct plan_reader *reader, struct ca *ca, bool is_linearizable);
void plan_reader_close(struct plan_reader *reader);

/* Pins later reads to the current state, so that they do not see newer writes. If the request to
 * the cluster fails, sets `has_failed` and returns ERR_UNREACHABLE, as the callbacks in `source`
 * do. */
MUST_USE enum err plan_reader_fix_point(struct plan_reader *reader);

/* Returns true if all reads so far are known to have seen the keys at the same log position. */
bool plan_reader_saw_one_state(const struct plan_reader *reader);

#endif
