#include "gateway/cluster/read_job.h"

enum http_next read_job_submit(struct http_request *request,
                               bool (*job)(struct http_request *request, struct reader *reader))
{
    struct gateway *gateway = request->gateway;
    bool linearizable = request->params.number[PARAM_LINEARIZABLE] != 0;
    request->step = http_request_is_ready;
    http_request_suspend(request);
    read_pool_submit(linearizable ? &gateway->linearizable_readers : &gateway->readers, request,
                     job);
    return HTTP_WAITS;
}

bool read_job_fail(struct http_request *request, struct reader *reader, const struct ca *ca)
{
    static const struct ca_error no_memory = {.code = CA_NOMEM};
    const struct ca_error *error = ca != NULL ? ca_last_error(ca) : &no_memory;
    http_request_fail(request, error, false);
    if (strcmp(error->name, err_name(ERR_HISTORY)) == 0)
        reader_reset(reader); /* the log was replaced: its handles know the old one */
    return true;
}
