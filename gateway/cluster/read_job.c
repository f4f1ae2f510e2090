#include "gateway/cluster/read_job.h"

#include "common/clock.h"

enum { PAGE_WORK_US = 200000 };

enum http_next read_job_submit_to(struct http_request *request, struct read_pool *pool,
                                  http_job *job)
{
    request->step = http_request_is_ready;
    http_request_suspend(request);
    read_pool_submit(pool, request, job);
    return HTTP_WAITS;
}

enum http_next read_job_submit(struct http_request *request, http_job *job)
{
    struct gateway *gateway = request->gateway;
    bool linearizable = request->params.number[PARAM_LINEARIZABLE] != 0;
    return read_job_submit_to(
        request, linearizable ? &gateway->linearizable_readers : &gateway->readers, job);
}

enum http_next read_job_submit_linearizable(struct http_request *request, http_job *job)
{
    return read_job_submit_to(request, &request->gateway->linearizable_readers, job);
}

uint64_t read_job_deadline_us(const struct reader *reader)
{
    uint64_t limit_us = reader->limit_us > 0 ? reader->limit_us : PAGE_WORK_US;
    return clock_now_us() + min_u64(limit_us, PAGE_WORK_US);
}

bool read_job_fail(struct http_request *request, struct reader *reader, const struct ca *ca)
{
    static const struct ca_error no_memory = {.code = CA_NOMEM};
    const struct ca_error *error = ca != NULL ? ca_last_error(ca) : &no_memory;
    http_request_fail(request, error, false);
    if (strcmp(error->name, err_name(ERR_HISTORY)) == 0)
        /* The log was replaced, as by a restore. Close the client handle, because it still expects
         * the old log. */
        reader_reset(reader);
    return true;
}
