/* validator_config.c - reads and writes the validators of the cluster. */
#include "client/c/client.h"

#include "client/c/reply_rows.h"
#include "protocol/tables/validators.h"

static void copy_field(void *row, struct span key, const struct wire_value *value)
{
    struct ca_validator *validator = row;
    const struct {
        const char *name;
        char *to;
        size_t size;
    } texts[] = {{"name", validator->name, sizeof validator->name},
                 {"url", validator->url, sizeof validator->url},
                 {"tag", validator->tag, sizeof validator->tag},
                 {"secret", validator->secret, sizeof validator->secret}};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (value->kind == WIRE_TEXT && span_is(key, texts[i].name))
            client_copy_text(texts[i].to, texts[i].size, value->bytes);
    if (value->kind == WIRE_U64 && span_is(key, "timeout_ms"))
        validator->timeout_ms = value->number;
    else if (value->kind == WIRE_U64 && span_is(key, "on_failure"))
        validator->accepts_on_failure = value->number;
}

static enum err copy_validators(void *into, const struct message *reply)
{
    struct ca_validators *validators = into;
    const struct reply_rows rows = {validators->at, sizeof *validators->at, CA_VALIDATORS_MAX,
                                    copy_field};
    return reply_rows_copy(&rows, reply->validators_are.validators, &validators->count);
}

enum ca_code ca_validators(struct ca *ca, struct ca_validators *validators)
{
    struct client_request *request = requests_open(ca, MESSAGE_VALIDATORS);
    *validators = (struct ca_validators){0};
    return request != NULL ? client_call(ca, request, copy_validators, validators)
                           : client_no_memory(ca);
}

/* An empty text clears the field, NULL leaves it. */
static struct span text_of(const char *text)
{
    return text != NULL ? SPAN_TEXT(text) : (struct span){0};
}

static enum ca_code put_validator(struct ca *ca, const struct validator_change *change,
                                  struct ca_result *result)
{
    struct client_request *request;
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.validator = true;
        validators_encode_body(change, &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

enum ca_code ca_validator_set(struct ca *ca, const struct ca_validator_change *change,
                              struct ca_result *result)
{
    const struct validator_change fields = {
        .name = text_of(change->name),
        .url = text_of(change->url),
        .tag = text_of(change->tag),
        .secret = text_of(change->secret),
        .timeout_ms = change->timeout_ms != 0 ? change->timeout_ms : VALIDATOR_UNCHANGED,
        .on_failure = change->accepts_on_failure,
    };
    if (change->url == NULL && change->tag == NULL && change->secret == NULL &&
        change->timeout_ms == 0 && change->accepts_on_failure == CA_UNCHANGED)
        return put_wait(ca, NULL,
                        client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                                    "the validator sets nothing: give a url, to begin with"),
                        result);
    return put_validator(ca, &fields, result);
}

enum ca_code ca_validator_remove(struct ca *ca, const char *name, struct ca_result *result)
{
    const struct validator_change fields = {.name = text_of(name),
                                            .timeout_ms = VALIDATOR_UNCHANGED,
                                            .on_failure = VALIDATOR_UNCHANGED};
    return put_validator(ca, &fields, result);
}
