/* consul_fuzz.c - any target, duration, transaction and session against the parsers of Consul's
 * API. */
#include "gateway/consul/session_record.h"
#include "gateway/consul/txn_ops.h"
#include "gateway/http/consul_params.h"

#include "common/json_scan.h"
#include "common/utf8.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_json(const struct bytes *text)
{
    struct json_fault fault;
    assert(json_check(bytes_span(text), &fault));
}

static void read_target(const char *method, struct span query)
{
    SCOPED(consul_params) params = {0};
    SCOPED(bytes) token = {0};
    char allow[64], wrong[PARAMS_WRONG_MAX];
    struct span path = span_take_until(&query, '?');
    const struct route *route = route_find(method, path, allow);
    consul_params_token(query, &token);
    if (route == NULL || !route->is_consul ||
        consul_params_read(&params, route, path, query, wrong) != ERR_NONE)
        return;
    assert(params.key.size <= CHANGE_KEY_MAX && utf8_is_valid(params.key));
    assert(strlen((const char *)params.key.data) == params.key.size && params.key.data[0] != '/');
    assert(params.has_cas + params.has_acquire + params.has_release <= 1);
    assert(params.wait_ms <= CONSUL_WAIT_MAX_MS);
}

static void read_duration(struct span text)
{
    int64_t ns;
    if (consul_duration_parse(text, &ns))
        assert(ns >= 0 || text.data[0] == '-');
}

/* ---- transactions ---------------------------------------------------------------------------- */

/* The keys that end with 1 exist. */
static enum err find_key(void *owner, struct span key, plan_visit *visit, void *visitor)
{
    const struct ca_row row = {.id = 1, .has_key = true, .key = {key.data, key.size}};
    if (span_ends_with(key, SPAN_TEXT("1")))
        visit(visitor, &row);
    return ERR_NONE;
}

static enum err walk_keys(void *owner, struct span prefix, struct span after, plan_visit *visit,
                          void *visitor, uint64_t *id)
{
    *id = 1;
    return after.size == 0 ? find_key(owner, prefix, visit, visitor) : ERR_NONE;
}

static enum err was_private(void *owner, struct span key, bool *is_private)
{
    *is_private = false;
    return ERR_NONE;
}

/* What becomes a put is one that servers can read. */
static void assert_put(const struct bytes *body)
{
    struct change_limits limits = change_limits_default;
    uint32_t count;
    limits.conditional = true;
    limits.feature_level = UINT64_MAX;
    enum err err = change_body_check(bytes_span(body), CHANGE_PUT, &limits, &count, NULL);
    assert(err == ERR_NONE || err == ERR_LIMIT);
}

static void run_transaction(struct span text)
{
    static const struct plan_source source = {find_key, walk_keys, was_private, NULL};
    SCOPED(txn_ops) ops = {0};
    SCOPED(plan) plan = {.source = &source};
    SCOPED(bytes) body = {0};
    SCOPED(bytes) reply = {0};
    char wrong[PLAN_WRONG_MAX];
    if (txn_ops_read(&ops, text, NULL, wrong) != ERR_NONE || txn_ops_apply(&ops, &plan) != ERR_NONE)
        return;
    if (plan.change_count > 0) {
        if (plan_encode(&plan, &body) != ERR_NONE)
            return;
        assert_put(&body);
        plan.first_id = 2;
    }
    txn_ops_write(&ops, &plan, &reply);
    assert_json(&reply);
}

/* ---- sessions -------------------------------------------------------------------------------- */

static void use_record(struct span record)
{
    static const struct rights rights = {.name = "app"};
    SCOPED(bytes) reply = {0};
    session_record_allows(record, &rights);
    session_record_terms(record);
    session_record_write(&(struct json_out){.to = &reply}, SPAN_TEXT("id"), record, 1);
    assert_json(&reply);
}

/* A native client can store anything as a record. */
static void read_session(struct span text)
{
    SCOPED(bytes) record = {0};
    char wrong[SESSION_WRONG_MAX];
    use_record(text);
    if (session_record_encode(text, "web1", NULL, &record, wrong) != ERR_NONE)
        return;
    assert_json(&record);
    use_record(bytes_span(&record));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span text = SPAN(data, size);
    read_target("GET", text);
    read_target("PUT", text);
    read_target("DELETE", text);
    read_duration(text);
    run_transaction(text);
    read_session(text);
    return 0;
}
