/* cpu_limit.h - enforces the CPU limit of each access token (token_cpu.h) on HTTP requests. Without
 * tokens, or while only one token is active, these functions restrict nothing. */
#ifndef GATEWAY_CLUSTER_CPU_LIMIT_H
#define GATEWAY_CLUSTER_CPU_LIMIT_H

#include "gateway/http/http_request.h"

/* Called for each part of a body before it is stored. Returns false if the request is rejected. */
bool cpu_limit_check_upload(struct http_request *request);

/* Called once the body has arrived. Returns false if the request is rejected; its reply says why.
 */
bool cpu_limit_begin(struct http_request *request);

/* Repeats the check of cpu_limit_begin for a request that has waited, because the token may have
 * been throttled for a rejected write in the meantime. */
bool cpu_limit_check_write(struct http_request *request);

/* Called once the reply is ready. Returns how many microseconds it must be delayed. */
uint64_t cpu_limit_end(struct http_request *request);

/* Returns the time limit, in microseconds, for reading one page of results for this request.
 * Returns 0 if the request's token is not being limited. */
uint64_t cpu_limit_of_reads(const struct http_request *request);

/* Charges the CPU time of a read to the token `rights`. Called for reads for which
 * cpu_limit_of_reads returned a limit. Returns how many microseconds the reader thread must
 * pause. */
uint64_t cpu_limit_count_read(struct gateway *gateway, struct rights *rights, uint64_t percent,
                              uint64_t cost_us, bool has_backlog);

#endif
