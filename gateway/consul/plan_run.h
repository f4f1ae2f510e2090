/* plan_run.h - executes plans. A plan (plan.h) reads keys from the cluster and produces one put,
 * which takes effect only if those keys have not changed in the meantime.
 *
 * A plan that takes effect has seen every write that was acknowledged before it began. After a
 * conflict the plan is built again, for up to 9 s. A plan that writes no key sends no put, and all
 * of its reads see the same point in the log. */
#ifndef GATEWAY_CONSUL_PLAN_RUN_H
#define GATEWAY_CONSUL_PLAN_RUN_H

#include "gateway/consul/plan.h"
#include "gateway/http/http_request.h"

/* Fills an empty plan. It may be called several times, so it must not keep results of an earlier
 * call. If it returns an error, the job fails and the plan's put is not sent. An error that is
 * reported with plan_fail determines the HTTP status: 400 for ERR_BAD_REQUEST, 403 for ERR_DENIED,
 * 404 for ERR_NOT_FOUND, 413 for ERR_LIMIT, and 500 otherwise. */
typedef enum err plan_build(struct plan *plan, void *owner);

/* A job is an operation that is carried out by one plan, or by several plans in sequence. Its
 * callbacks may run in any thread, but never concurrently. */
struct plan_job {
    plan_build *build;
    /* Optional. Called after a plan with `has_more` has taken effect, before the next plan is
     * built. */
    void (*advance)(const struct plan *plan, void *owner);
    /* Called once, at the end: writes the reply and frees the owner. `plan` is the last plan, which
     * has taken effect. After a failure, `plan` is NULL and the error reply is already written. */
    void (*finish)(struct http_request *request, const struct plan *plan, void *owner);
    void *owner;
    /* Jobs with the same key in `turn` run in order. The key is borrowed; if it is empty, the job
     * does not wait for other jobs. */
    struct span turn;
    /* Set if the job only writes a small value to the key that `turn` names. When several such jobs
     * of one client are queued for that key, they share one plan and one put, with one change per
     * job. The first attempt to build that plan relies on a read of the key that may be out of date
     * (plan_guess.h). Such reads are batched per client. */
    bool may_share;
    bool is_read_only; /* the plan never has changes */
    bool is_stale;     /* a read-only job may read from a node that lags */
};

/* Returns the HTTP status for an error of plan_build. The caller must handle ERR_NOT_FOUND. */
enum http_status plan_run_status(enum err err);

/* Suspends the request, runs the job, and resumes the request after `job->finish` has returned. The
 * job is copied. */
enum http_next plan_run_start(struct http_request *request, const struct plan_job *job);

/* Builds one plan in the calling thread, without an HTTP request or a token. Encodes the plan's put
 * into `body`, for the caller to send. The body is empty if the plan has no changes. Uses only
 * `build` and `owner` of the job, and `part_max` of the plan. Afterwards, `ca` remains set to
 * perform linearizable reads. */
void plan_run_build(struct ca *ca, const struct plan_job *job, struct plan *plan,
                    struct bytes *body, struct ca_error *error);

/* Returns true if a put has exceeded a limit of the cluster, and a plan with fewer keys may fit. */
bool plan_run_is_too_large(uint32_t part_count, const struct ca_error *error);

#endif
