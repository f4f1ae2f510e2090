/* plan_reader.h - the source of a plan that reads from the cluster.
 *
 * Only its first read asks the leader for the newest state; the others follow on that node. */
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
    uint64_t history; /* of the first read; 0: unknown */
};

/* Borrows the handle. After the close, its reads are linearizable if the reader's were. */
void plan_reader_open(struct plan_reader *reader, struct ca *ca, bool is_linearizable);
void plan_reader_close(struct plan_reader *reader);

/* Makes later reads show the present state, whatever is written meanwhile. Like the functions of
 * the source, it returns ERR_UNREACHABLE and sets `has_failed` after any error of the handle. */
MUST_USE enum err plan_reader_fix_point(struct plan_reader *reader);

/* Returns the history for the conditions of the plan, or 0 if the cluster accepts none. */
uint64_t plan_reader_history(const struct plan_reader *reader);

/* Returns true if all reads so far are known to belong to one state. */
bool plan_reader_saw_one_state(const struct plan_reader *reader);

#endif
