/* plan_run.h - builds plans against the cluster and sends their puts.
 *
 * A plan that takes effect has seen every write that was acknowledged before it began. After a
 * conflict it is built again, for up to 9 s. A plan without changes sends nothing, and has seen one
 * state of the log. */
#ifndef GATEWAY_CONSUL_PLAN_RUN_H
#define GATEWAY_CONSUL_PLAN_RUN_H

#include "gateway/consul/plan.h"
#include "gateway/http/http_request.h"

/* Fills an empty plan. It may be called several times, so it must not keep results of an earlier
 * call. An error ends the run and sends nothing. With plan_fail, ERR_BAD_REQUEST gives the status
 * 400, ERR_DENIED 403, ERR_NOT_FOUND 404, ERR_LIMIT 413, and any other error 500. */
typedef enum err plan_build(struct plan *plan, void *owner);

/* The functions are called in any thread, one at a time. */
struct plan_job {
    plan_build *build;
    /* Optional: a plan with `has_more` has taken effect, and the next one follows. */
    void (*advance)(const struct plan *plan, void *owner);
    /* Called once, at the end: writes the reply and frees the owner. `plan` is the last one, which
     * has taken effect. It is NULL after a failure, for which the reply is already written. */
    void (*finish)(struct http_request *request, const struct plan *plan, void *owner);
    void *owner;
    struct span turn; /* borrowed: jobs with the same key run in order; empty: none */
    /* It only gives the key `turn` a small value. Such jobs of one client that wait for their turn
     * share a plan and its put, in which each has a change of its own. The first attempt is a
     * guess (plan_guess.h), for which the keys of one client are read together. */
    bool may_share;
    bool is_read_only; /* the plan never has changes */
    bool is_stale;     /* only if it is read-only: any state of a node will do */
};

/* Returns the status for one of those errors, other than ERR_NOT_FOUND. */
enum http_status plan_run_status(enum err err);

/* Suspends the request, and resumes it after `finish`. The job is copied. */
enum http_next plan_run_start(struct http_request *request, const struct plan_job *job);

/* Builds one plan without a request or a token, in the calling thread, and encodes its put, which
 * the caller sends. The body is empty if the plan has no changes. Uses only `build` and `owner` of
 * the job, and `part_max` of the plan. Leaves the handle linearizable. */
void plan_run_build(struct ca *ca, const struct plan_job *job, struct plan *plan,
                    struct bytes *body, struct ca_error *error);

/* Returns true if a put has exceeded a limit of the cluster, and a plan with fewer keys may fit. */
bool plan_run_is_too_large(uint32_t part_count, const struct ca_error *error);

#endif
