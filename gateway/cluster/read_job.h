/* read_job.h - hands a request to the threads that read from the cluster (read_pool.h). */
#ifndef GATEWAY_CLUSTER_READ_JOB_H
#define GATEWAY_CLUSTER_READ_JOB_H

#include "gateway/cluster/gateway.h"

/* Suspends the request, and queues `job` for a reader thread. When the job resumes the request, the
 * reply is sent, unless the job has set `request->step` to another handler. */
enum http_next read_job_submit(struct http_request *request, http_job *job);

/* Like read_job_submit, for a job that must see every acknowledged write, even if the client did
 * not ask for a linearizable read. */
enum http_next read_job_submit_linearizable(struct http_request *request, http_job *job);

/* Like read_job_submit, but queues the job in the given pool. */
enum http_next read_job_submit_to(struct http_request *request, struct read_pool *pool,
                                  http_job *job);

/* Returns the deadline by which a job that starts now should finish its page of results, on the
 * clock of clock_now_us. */
uint64_t read_job_deadline_us(const struct reader *reader);

/* Replies with the last error of `ca`, or with an out-of-memory error if `ca` is NULL. Always
 * returns true, so that a job can end with `return read_job_fail(...)`. */
bool read_job_fail(struct http_request *request, struct reader *reader, const struct ca *ca);

#endif
