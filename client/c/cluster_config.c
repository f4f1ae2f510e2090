/* cluster_config.c - reads and writes settings, holders, tag rules and clients of the cluster. */
#include "client/c/client.h"

#include "client/c/reply_rows.h"
#include "protocol/tables/clients.h"
#include "protocol/tables/holders.h"
#include "protocol/tables/rules.h"
#include "protocol/wire.h"

static enum ca_code call(struct ca *ca, enum message_type type,
                         enum err (*copy)(void *into, const struct message *reply), void *into)
{
    struct client_request *request = requests_open(ca, type);
    return request != NULL ? client_call(ca, request, copy, into) : client_no_memory(ca);
}

/* For a write that is not sent. */
static enum ca_code refuse(struct ca *ca, enum err err, const char *detail,
                           struct ca_result *result)
{
    return put_wait(ca, NULL, client_fail(ca, CA_USAGE, err, detail), result);
}

/* ---- settings -------------------------------------------------------------------------------- */

static enum err copy_settings(void *into, const struct message *reply)
{
    struct ca_settings *settings = into;
    struct span rest = reply->settings_are.settings;
    struct wire_value map, name, value;
    *settings = (struct ca_settings){.first_id = reply->settings_are.first_id};
    if (!wire_next(&rest, &map) || map.kind != WIRE_MAP)
        return ERR_BAD_MESSAGE;
    for (uint64_t i = 0; i < map.number && settings->count < CA_SETTINGS_MAX; i++) {
        struct ca_setting *setting = &settings->at[settings->count++];
        if (!wire_next(&rest, &name) || name.kind != WIRE_TEXT || !wire_next(&rest, &value) ||
            value.kind != WIRE_U64)
            return ERR_BAD_MESSAGE;
        client_copy_text(setting->name, sizeof setting->name, name.bytes);
        setting->value = value.number;
    }
    return ERR_NONE;
}

enum ca_code ca_settings(struct ca *ca, struct ca_settings *settings)
{
    *settings = (struct ca_settings){0};
    return call(ca, MESSAGE_SETTINGS, copy_settings, settings);
}

enum ca_code ca_settings_set(struct ca *ca, const struct ca_setting *settings, size_t count,
                             struct ca_result *result)
{
    struct client_request *request;
    if (count == 0 || count > CA_SETTINGS_MAX)
        return refuse(ca, ERR_LIMIT, "1 to 64 settings", result);
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.settings = true;
        wire_pack_map(&request->buffer, (uint32_t)count);
        for (size_t i = 0; i < count; i++)
            wire_pack_counter(&request->buffer, settings[i].name, settings[i].value);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

/* ---- holders --------------------------------------------------------------------------------- */

static void copy_holder_field(void *row, struct span key, const struct wire_value *value)
{
    struct ca_holder *holder = row;
    if (span_is(key, "name") && value->kind == WIRE_TEXT)
        client_copy_text(holder->name, sizeof holder->name, value->bytes);
    else if (span_is(key, "from") && value->kind == WIRE_U64)
        holder->from = value->number;
    else if (span_is(key, "until") && value->kind == WIRE_U64)
        holder->until = value->number;
}

static enum err copy_holders(void *into, const struct message *reply)
{
    struct ca_holders *holders = into;
    const struct reply_rows rows = {holders->at, sizeof *holders->at, CA_HOLDERS_MAX,
                                    copy_holder_field};
    *holders = (struct ca_holders){.first_id = reply->holders_are.first_id};
    return reply_rows_copy(&rows, reply->holders_are.holders, &holders->count);
}

enum ca_code ca_holders(struct ca *ca, struct ca_holders *holders)
{
    *holders = (struct ca_holders){0};
    return call(ca, MESSAGE_HOLDERS, copy_holders, holders);
}

/* Removes the holder if for_s is 0. */
static enum ca_code put_holder(struct ca *ca, const char *name, uint64_t from, uint64_t for_s,
                               struct ca_result *result)
{
    struct client_request *request;
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.holder = true;
        holders_encode_body(client_text(name), from, for_s, &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

enum ca_code ca_holder_set(struct ca *ca, const char *name, uint64_t from, uint64_t for_s,
                           struct ca_result *result)
{
    if (for_s == 0 || from == 0)
        return refuse(ca, ERR_BAD_REQUEST, "from: the id of a change; for_s: at least 1 second",
                      result);
    return put_holder(ca, name, from, for_s, result);
}

enum ca_code ca_holder_remove(struct ca *ca, const char *name, struct ca_result *result)
{
    return put_holder(ca, name, 0, 0, result);
}

/* ---- rules ----------------------------------------------------------------------------------- */

static void copy_rule_field(void *row, struct span key, const struct wire_value *value)
{
    struct ca_rule *rule = row;
    if (span_is(key, "tag") && value->kind == WIRE_TEXT)
        client_copy_text(rule->tag, sizeof rule->tag, value->bytes);
    else if (span_is(key, "keep_s") && value->kind == WIRE_U64)
        rule->keep_s = value->number;
    else if (span_is(key, "changes_s") && value->kind == WIRE_U64)
        rule->changes_s = value->number;
    else if (span_is(key, "bytes_s") && value->kind == WIRE_U64)
        rule->bytes_s = value->number;
}

static enum err copy_rules(void *into, const struct message *reply)
{
    struct ca_rules *rules = into;
    const struct reply_rows rows = {rules->at, sizeof *rules->at, CA_RULES_MAX, copy_rule_field};
    *rules = (struct ca_rules){.first_id = reply->rules_are.first_id};
    return reply_rows_copy(&rows, reply->rules_are.rules, &rules->count);
}

enum ca_code ca_rules(struct ca *ca, struct ca_rules *rules)
{
    *rules = (struct ca_rules){0};
    return call(ca, MESSAGE_RULES, copy_rules, rules);
}

static enum ca_code put_rule(struct ca *ca, const struct ca_rule *rule, struct ca_result *result)
{
    struct client_request *request;
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.rule = true;
        rules_encode_body(client_text(rule->tag), rule->keep_s, rule->changes_s, rule->bytes_s,
                          &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

enum ca_code ca_rule_set(struct ca *ca, const struct ca_rule *rule, struct ca_result *result)
{
    if (rule->keep_s == CA_UNCHANGED && rule->changes_s == CA_UNCHANGED &&
        rule->bytes_s == CA_UNCHANGED)
        return refuse(ca, ERR_BAD_REQUEST,
                      "the rule sets nothing: give keep_s, changes_s or bytes_s", result);
    return put_rule(ca, rule, result);
}

enum ca_code ca_rule_remove(struct ca *ca, const char *tag, struct ca_result *result)
{
    struct ca_rule rule = {
        .keep_s = CA_UNCHANGED, .changes_s = CA_UNCHANGED, .bytes_s = CA_UNCHANGED};
    client_copy_text(rule.tag, sizeof rule.tag, client_text(tag));
    return put_rule(ca, &rule, result);
}

/* ---- clients with a key ---------------------------------------------------------------------- */

static void copy_client_field(void *row, struct span key, const struct wire_value *value)
{
    struct ca_client *client = row;
    if (span_is(key, "name") && value->kind == WIRE_TEXT)
        client_copy_text(client->name, sizeof client->name, value->bytes);
    else if (span_is(key, "key") && value->kind == WIRE_TEXT)
        client_copy_text(client->key, sizeof client->key, value->bytes);
    else if (span_is(key, "changes_s") && value->kind == WIRE_U64)
        client->changes_s = value->number;
    else if (span_is(key, "bytes_s") && value->kind == WIRE_U64)
        client->bytes_s = value->number;
    else if (span_is(key, "operator") && value->kind == WIRE_U64)
        client->is_operator = value->number;
}

static enum err copy_clients(void *into, const struct message *reply)
{
    struct ca_clients *clients = into;
    const struct reply_rows rows = {clients->at, sizeof *clients->at, CA_CLIENTS_MAX,
                                    copy_client_field};
    return reply_rows_copy(&rows, reply->clients_are.clients, &clients->count);
}

enum ca_code ca_clients(struct ca *ca, struct ca_clients *clients)
{
    *clients = (struct ca_clients){0};
    return call(ca, MESSAGE_CLIENTS, copy_clients, clients);
}

enum ca_code ca_client_set(struct ca *ca, const struct ca_client *client, struct ca_result *result)
{
    const struct clients_target target = {client_text(client->name), client_text(client->key),
                                          client->changes_s, client->bytes_s, client->is_operator};
    struct client_request *request;
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.client = true;
        clients_encode_body(&target, &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

enum ca_code ca_client_remove(struct ca *ca, const char *name, struct ca_result *result)
{
    struct ca_client client = {
        .changes_s = CA_UNCHANGED, .bytes_s = CA_UNCHANGED, .is_operator = CA_UNCHANGED};
    client_copy_text(client.name, sizeof client.name, client_text(name));
    return ca_client_set(ca, &client, result);
}
