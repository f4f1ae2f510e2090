#include "gateway/consul/txn_ops.h"

#include "common/text.h"
#include "gateway/consul/fields.h"
#include "gateway/http/consul_params.h"

#include <stdio.h>

void txn_ops_close(struct txn_ops *ops)
{
    bytes_close(&ops->texts);
    kv_results_close(&ops->results);
    bytes_close(&ops->errors);
}

/* ---- the request ----------------------------------------------------------------------------- */

static enum err reject(char *wrong, const char *reason)
{
    snprintf(wrong, PLAN_WRONG_MAX, "Failed to parse body: %s", reason);
    return ERR_BAD_REQUEST;
}

static bool read_text(struct span object, const char *name, struct bytes *texts, struct span *text)
{
    size_t start = texts->size;
    bool is_valid = consul_field_text(object, name, texts);
    *text = SPAN(texts->data + start, texts->size - start);
    return is_valid;
}

/* Decodes the Base64 field Value. Like Consul, this accepts the line breaks that the base64 command
 * writes. */
static bool read_value(struct span object, struct bytes *texts, struct span *value)
{
    SCOPED(bytes) coded = {0};
    size_t start = texts->size, size = 0;
    if (!consul_field_text(object, "Value", &coded))
        return false;
    for (size_t at = 0; at < coded.size; at++)
        if (coded.data[at] != '\r' && coded.data[at] != '\n')
            coded.data[size++] = coded.data[at];
    bool is_valid = size == 0 || base64_decode(SPAN(coded.data, size), texts);
    *value = SPAN(texts->data + start, texts->size - start);
    return is_valid;
}

static enum err read_op(struct span object, struct bytes *texts, struct kv_op *op, char *wrong)
{
    if (object.data[0] != '{')
        return reject(wrong, "KV must be an object");
    if (!read_text(object, "Verb", texts, &op->verb_name) ||
        !read_text(object, "Key", texts, &op->key) ||
        !read_text(object, "Session", texts, &op->session))
        return reject(wrong, "Verb, Key and Session must be strings");
    if (!consul_field_number(object, "Flags", &op->flags) ||
        !consul_field_number(object, "Index", &op->index))
        return reject(wrong, "Flags and Index must be whole numbers below 2^64");
    if (!read_value(object, texts, &op->value))
        return reject(wrong, "Value must be a string in Base64, with padding");
    op->verb = kv_verb_by_name(op->verb_name);
    const char *reason = consul_key_normalize(&op->key);
    return reason != NULL ? reject(wrong, reason) : ERR_NONE;
}

/* Parses one element of the request's array. An element that contains no operation is skipped, and
 * does not count toward the OpIndex numbers in error replies. */
static enum err read_item(struct txn_ops *ops, struct span item, char *wrong)
{
    static const char *const other_kinds[] = {"Node", "Service", "Check", "Session"};
    if (item.data[0] != '{' && !span_is(item, "null"))
        return reject(wrong, "an operation must be an object");
    struct span object = consul_field(item, "KV");
    if (object.size > 0)
        return read_op(object, &ops->texts, &ops->at[ops->count++], wrong);
    for (size_t i = 0; i < COUNT_OF(other_kinds); i++)
        if (consul_field(item, other_kinds[i]).size > 0)
            return ERR_UNSUPPORTED;
    return ERR_NONE;
}

static enum err read_list(struct txn_ops *ops, struct span list, char *wrong)
{
    struct span item;
    for (uint32_t count = 0; json_next_item(&list, &item); count++) {
        if (count == TXN_OPS_MAX) {
            snprintf(wrong, PLAN_WRONG_MAX,
                     "Transaction contains too many operations (more than %d)", TXN_OPS_MAX);
            return ERR_LIMIT;
        }
        TRY(read_item(ops, item, wrong));
    }
    return ERR_NONE;
}

enum err txn_ops_read(struct txn_ops *ops, struct span body, const struct rights *rights,
                      char wrong[PLAN_WRONG_MAX])
{
    struct json_fault fault;
    body = consul_first_value(body, &fault);
    if (body.size == 0)
        return reject(wrong, fault.wrong);
    if (span_is(body, "null"))
        return ERR_NONE;
    if (body.data[0] != '[')
        return reject(wrong, "it must be an array of operations");
    /* Decoded strings are never longer than their JSON, so `texts` is not reallocated and spans
     * into it stay valid. */
    bytes_reserve(&ops->texts, body.size);
    TRY(read_list(ops, body, wrong));
    for (const struct kv_op *op = ops->at; op < ops->at + ops->count; op++) {
        TRY(kv_op_allow(op, rights, wrong));
        if (kv_verb_writes(op->verb) && !ops->writes)
            ops->written_key = op->key;
        ops->writes |= kv_verb_writes(op->verb);
    }
    return ERR_NONE;
}

/* ---- evaluation ------------------------------------------------------------------------------ */

static enum err note_error(struct txn_ops *ops, const struct plan *plan, uint32_t number,
                           enum err err)
{
    if (err != ERR_PRECONDITION && err != ERR_ABORTED)
        return err;
    struct json_out json = {.to = &ops->errors, .has_items = ops->errors.size > 0};
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "OpIndex", number);
    json_out_string(&json, "What", plan->wrong);
    json_out_end(&json, '}');
    return ERR_NONE;
}

enum err txn_ops_apply(struct txn_ops *ops, struct plan *plan)
{
    kv_results_close(&ops->results);
    bytes_clear(&ops->errors);
    for (uint32_t i = 0; i < ops->count; i++)
        TRY(note_error(ops, plan, i, kv_op_check(plan, &ops->at[i])));
    if (ops->errors.size > 0)
        return ERR_NONE;
    for (uint32_t i = 0; i < ops->count; i++)
        TRY(note_error(ops, plan, i, kv_op_apply(plan, &ops->at[i], &ops->results)));
    plan->bytes = max_u64(plan->bytes, ops->results.bytes);
    if (ops->errors.size > 0)
        plan_discard(plan);
    return ERR_NONE;
}

/* ---- the reply ------------------------------------------------------------------------------- */

static void write_results(const struct txn_ops *ops, const struct plan *plan, struct json_out *json)
{
    json_out_begin(json, "Results", '[');
    for (size_t i = 0; i < ops->results.count; i++) {
        const struct consul_entry entry = kv_result_entry(plan, &ops->results.at[i]);
        json_out_begin(json, NULL, '{');
        consul_entry_write(json, "KV", &entry);
        json_out_end(json, '}');
    }
    json_out_end(json, ']');
    json_out_literal(json, "Errors", "null");
}

static void write_errors(const struct txn_ops *ops, struct json_out *json)
{
    json_out_literal(json, "Results", "null");
    json_out_begin(json, "Errors", '[');
    bytes_append_span(json_out_value(json, NULL), bytes_span(&ops->errors));
    json_out_end(json, ']');
}

void txn_ops_write(const struct txn_ops *ops, const struct plan *plan, struct bytes *out)
{
    struct json_out json = {.to = out};
    json_out_begin(&json, NULL, '{');
    if (ops->errors.size > 0)
        write_errors(ops, &json);
    else
        write_results(ops, plan, &json);
    if (!ops->writes) {
        json_out_number(&json, "Index", 0);
        json_out_number(&json, "LastContact", 0);
        json_out_flag(&json, "KnownLeader", true);
        json_out_string(&json, "ConsistencyLevel", "");
    }
    json_out_end(&json, '}');
}
