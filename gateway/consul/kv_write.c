#include "gateway/consul/kv_write.h"

#include "gateway/consul/kv_ops.h"
#include "gateway/consul/plan_run.h"
#include "gateway/consul/consul_wire.h"

enum { SHARED_VALUE_BYTES = 16 << 10 };

struct kv_write {
    struct kv_op op;
    bool has_succeeded;
    struct bytes after; /* for KV_DELETE_TREE: the keys up to this one are already deleted */
    struct span last;   /* the last key that the current put deletes */
};

static enum kv_verb verb_of(const struct http_request *request)
{
    const struct consul_params *params = &request->consul;
    if (request->route->name == ROUTE_consul_kv_delete)
        return params->recurse ? KV_DELETE_TREE : params->has_cas ? KV_DELETE_CAS : KV_DELETE;
    return params->has_acquire   ? KV_LOCK
           : params->has_release ? KV_UNLOCK
           : params->has_cas     ? KV_CAS
                                 : KV_SET;
}

static enum err build(struct plan *plan, void *owner)
{
    struct kv_write *write = owner;
    enum err err = kv_op_check(plan, &write->op);
    if (err == ERR_NONE)
        err = write->op.verb == KV_DELETE_TREE
                  ? kv_delete_part(plan, write->op.key, bytes_span(&write->after), &write->last)
                  : kv_op_apply(plan, &write->op, NULL);
    write->has_succeeded = err == ERR_NONE;
    return err == ERR_PRECONDITION ? ERR_NONE : err;
}

static void advance(const struct plan *plan, void *owner)
{
    struct kv_write *write = owner;
    bytes_assign(&write->after, write->last);
}

static void finish(struct http_request *request, const struct plan *plan, void *owner)
{
    struct kv_write *write = owner;
    if (plan != NULL)
        consul_wire_flag(request, write->has_succeeded);
    bytes_close(&write->after);
    bytes_free(write);
}

enum http_next consul_kv_write_start(struct http_request *request)
{
    const struct consul_params *params = &request->consul;
    const struct kv_op op = {
        .verb = verb_of(request),
        .key = params->key,
        .value = bytes_span(&request->body),
        .session = params->has_acquire ? params->acquire : params->release,
        .flags = params->flags,
        .index = params->cas,
    };
    char wrong[PLAN_WRONG_MAX];
    if (kv_op_allow(&op, request->rights, wrong) != ERR_NONE) {
        http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED, "%s", wrong);
        return HTTP_REPLY;
    }
    struct kv_write *write = bytes_zeroed(1, sizeof *write);
    write->op = op;
    const struct plan_job job = {.build = build,
                                 .advance = advance,
                                 .finish = finish,
                                 .owner = write,
                                 .turn = op.key,
                                 .may_share = op.verb == KV_SET &&
                                              op.value.size <= SHARED_VALUE_BYTES &&
                                              !request->is_large_write};
    return plan_run_start(request, &job);
}
