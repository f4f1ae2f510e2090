#include "gateway/consul/txn.h"

#include "gateway/cluster/read_job.h"
#include "gateway/consul/plan_run.h"
#include "gateway/consul/txn_ops.h"
#include "gateway/consul/consul_wire.h"

enum { SMALL_BODY_BYTES = 64 << 10 };

static enum err build(struct plan *plan, void *owner)
{
    return txn_ops_apply(owner, plan);
}

static void finish(struct http_request *request, const struct plan *plan, void *owner)
{
    const struct txn_ops *ops = owner;
    if (plan == NULL)
        return;
    txn_ops_write(ops, plan, &request->reply.body);
    if (ops->errors.size > 0)
        request->reply.status = HTTP_CONFLICT;
    if (!ops->writes)
        consul_wire_index(request, 0, true, 0);
}

static enum http_next run(struct http_request *request)
{
    struct txn_ops *ops = request->state;
    const struct plan_job job = {.build = build,
                                 .finish = finish,
                                 .owner = ops,
                                 .turn = ops->written_key,
                                 .is_read_only = !ops->writes,
                                 .is_stale = !ops->writes && request->consul.stale};
    return plan_run_start(request, &job);
}

/* Parses the transaction. Sets an error reply and returns false if it is rejected. */
static bool parse(struct http_request *request)
{
    char wrong[PLAN_WRONG_MAX];
    struct txn_ops *ops = request->state;
    enum err err = txn_ops_read(ops, bytes_span(&request->body), request->rights, wrong);
    if (err == ERR_UNSUPPORTED)
        consul_wire_unsupported(request, "An operation other than KV");
    else if (err != ERR_NONE)
        http_reply_error(&request->reply, plan_run_status(err), err, "%s", wrong);
    else if (!ops->writes && request->consul.read_error.size > 0)
        consul_wire_fail(request, HTTP_BAD_REQUEST, "%s", request->consul.read_error.data);
    return request->reply.status == 0;
}

static bool parse_large(struct http_request *request, struct reader *reader)
{
    if (parse(request))
        request->step = run;
    return true;
}

static void close_ops(struct http_request *request)
{
    txn_ops_close(request->state);
    bytes_free(request->state);
}

enum http_next consul_txn_start(struct http_request *request)
{
    request->state = bytes_zeroed(1, sizeof(struct txn_ops));
    request->on_end = close_ops;
    if (request->body.size > SMALL_BODY_BYTES)
        return read_job_submit(request, parse_large);
    return parse(request) ? run(request) : HTTP_REPLY;
}
