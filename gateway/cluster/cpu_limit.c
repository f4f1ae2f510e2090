#include "gateway/cluster/cpu_limit.h"

#include "common/clock.h"
#include "gateway/cluster/gateway.h"

static uint64_t percent_of(const struct http_request *request)
{
    uint64_t own = request->rights->limits.at[HTTP_LIMIT_CPU_PERCENT];
    return own != 0 ? own : request->gateway->limits.at[HTTP_LIMIT_CPU_PERCENT];
}

/* The caller must hold `tokens_lock`. */
static bool is_limited(const struct http_request *request, uint64_t now_us)
{
    return percent_of(request) < CPU_UNLIMITED_PERCENT &&
           cpu_activity_has_other(&request->gateway->activity, (uintptr_t)request->rights,
                                  now_us / 1000);
}

/* Returns true if the reply rejects the request as the client's fault. Returns false for failures
 * of the cluster, and for error statuses that report an ordinary result, such as an absent key or
 * an unmet condition. */
static bool is_rejection(const struct http_request *request)
{
    unsigned status = request->reply.status;
    unsigned unmet = request->is_consul ? HTTP_CONFLICT : HTTP_PRECONDITION_FAILED;
    return status >= HTTP_BAD_REQUEST && status < HTTP_INTERNAL_ERROR && status != HTTP_NOT_FOUND &&
           status != unmet;
}

static void reject_write(struct http_request *request, uint64_t wait_ms)
{
    http_reply_error(
        &request->reply, HTTP_TOO_MANY_REQUESTS, ERR_QUOTA,
        "large writes of the token %s were rejected recently, so it has to wait before the next "
        "one; try again later, or set cpu_percent=100 in the token file",
        request->rights->name);
    request->reply.retry_after = (uint32_t)((wait_ms + 999) / 1000);
}

bool cpu_limit_check_upload(struct http_request *request)
{
    bool becomes_large =
        request->body.size <= CPU_LARGE_PUT_BYTES && request->received > CPU_LARGE_PUT_BYTES;
    if (request->rights == NULL || !becomes_large)
        return true;
    uint64_t now_us = clock_now_us(), wait_ms = 0;
    pthread_mutex_lock(&request->gateway->tokens_lock);
    if (is_limited(request, now_us))
        wait_ms = cpu_stalls_wait_ms(&request->rights->cpu.rejected_writes, now_us / 1000);
    pthread_mutex_unlock(&request->gateway->tokens_lock);
    if (wait_ms > 0)
        reject_write(request, wait_ms);
    return wait_ms == 0;
}

bool cpu_limit_begin(struct http_request *request)
{
    struct gateway *gateway = request->gateway;
    if (request->rights == NULL)
        return true;
    uint64_t now_us = clock_now_us();
    pthread_mutex_lock(&gateway->tokens_lock);
    if (request->route->right != RIGHT_ALL) /* monitoring does not make a token active */
        cpu_activity_note(&gateway->activity, (uintptr_t)request->rights, now_us / 1000);
    request->is_large_write =
        request->body.size > CPU_LARGE_PUT_BYTES && is_limited(request, now_us);
    pthread_mutex_unlock(&gateway->tokens_lock);
    return cpu_limit_check_write(request);
}

bool cpu_limit_check_write(struct http_request *request)
{
    if (!request->is_large_write || request->is_write_counted)
        return true;
    pthread_mutex_lock(&request->gateway->tokens_lock);
    uint64_t wait_ms = token_cpu_begin_write(&request->rights->cpu, request->received,
                                             clock_now_us(), &request->is_write_counted);
    pthread_mutex_unlock(&request->gateway->tokens_lock);
    request->is_large_write = wait_ms == 0;
    if (wait_ms > 0)
        reject_write(request, wait_ms);
    return wait_ms == 0;
}

uint64_t cpu_limit_end(struct http_request *request)
{
    bool is_rejected = is_rejection(request);
    if (request->rights == NULL || (!is_rejected && !request->is_large_write))
        return 0;
    struct token_cpu *cpu = &request->rights->cpu;
    uint64_t now_us = clock_now_us(), wait_us = 0;
    pthread_mutex_lock(&request->gateway->tokens_lock);
    if (request->is_large_write)
        token_cpu_end_write(cpu, request->received, request->is_write_counted, !is_rejected,
                            now_us);
    if (is_rejected && is_limited(request, now_us))
        wait_us = token_cpu_count_error(cpu, request->received, percent_of(request), now_us);
    pthread_mutex_unlock(&request->gateway->tokens_lock);
    return wait_us;
}

uint64_t cpu_limit_of_reads(const struct http_request *request)
{
    if (request->rights == NULL)
        return 0;
    uint64_t now_us = clock_now_us(), limit_us = 0;
    pthread_mutex_lock(&request->gateway->tokens_lock);
    if (is_limited(request, now_us))
        limit_us = token_cpu_has_costly_reads(&request->rights->cpu, now_us) ? CPU_SHORT_QUERY_US
                                                                             : CPU_LONG_QUERY_US;
    pthread_mutex_unlock(&request->gateway->tokens_lock);
    return limit_us;
}

uint64_t cpu_limit_count_read(struct gateway *gateway, struct rights *rights, uint64_t percent,
                              uint64_t cost_us, bool has_backlog)
{
    pthread_mutex_lock(&gateway->tokens_lock);
    uint64_t pause_us =
        token_cpu_count_read(&rights->cpu, cost_us, percent, has_backlog, clock_now_us());
    pthread_mutex_unlock(&gateway->tokens_lock);
    return pause_us;
}
