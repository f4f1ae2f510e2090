/* consumer_list.c - reads and sets the places of named consumers. */
#include "client/c/client.h"

#include "client/c/reply_rows.h"
#include "protocol/tables/consumers.h"

#include <stdlib.h>

static void copy_field(void *row, struct span key, const struct wire_value *value)
{
    struct ca_consumer *consumer = row;
    if (span_is(key, "name") && value->kind == WIRE_TEXT)
        client_copy_text(consumer->name, sizeof consumer->name, value->bytes);
    else if (span_is(key, "position") && value->kind == WIRE_U64)
        consumer->position = value->number;
    else if (span_is(key, "acked") && value->kind == WIRE_U64)
        consumer->acked = value->number;
    else if (span_is(key, "hold_s") && value->kind == WIRE_U64)
        consumer->hold_s = value->number;
}

static enum err copy_consumers(void *into, const struct message *reply)
{
    struct ca_consumers *consumers = into;
    consumers->at = calloc(CONSUMERS_MAX, sizeof *consumers->at);
    if (consumers->at == NULL)
        return ERR_NOMEM;
    const struct reply_rows rows = {consumers->at, sizeof *consumers->at, CONSUMERS_MAX,
                                    copy_field};
    consumers->first_id = reply->consumers_are.first_id;
    consumers->last_id = reply->consumers_are.last_id;
    return reply_rows_copy(&rows, reply->consumers_are.consumers, &consumers->count);
}

enum ca_code ca_consumers(struct ca *ca, struct ca_consumers *consumers)
{
    *consumers = (struct ca_consumers){0};
    struct client_request *request = requests_open(ca, MESSAGE_CONSUMERS);
    if (request == NULL)
        return client_no_memory(ca);
    struct message_consumers *asked = &request->message.consumers;
    asked->consistency = client_consistency(ca, &asked->max_lag_ms);
    enum ca_code code = client_call(ca, request, copy_consumers, consumers);
    if (code != CA_OK)
        ca_consumers_close(consumers);
    return code;
}

void ca_consumers_close(struct ca_consumers *consumers)
{
    free(consumers->at);
    *consumers = (struct ca_consumers){0};
}

static enum ca_code put_place(struct ca *ca, const struct consumer_place *place,
                              struct ca_result *result)
{
    struct client_request *request;
    enum ca_code code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        request->message.put.consumer = true;
        consumers_encode_body(place, &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

/* The history is that of a reply, and a handle may be new. */
static enum ca_code learn_history(struct ca *ca)
{
    struct ca_write unused;
    return ca->history[0] != '\0' ? CA_OK : ca_write_new(ca, &unused);
}

enum ca_code ca_consumer_set(struct ca *ca, const char *name, uint64_t position, uint64_t hold_s,
                             struct ca_result *result)
{
    bool is_moved = position != CA_UNCHANGED;
    enum ca_code code = learn_history(ca);
    if (code != CA_OK)
        return put_wait(ca, NULL, code, result);
    /* A lower position than the present one is ignored, unless the place is to move. */
    const struct consumer_place place = {.name = client_text(name),
                                         .history = SPAN_TEXT(ca->history),
                                         .position = is_moved ? position : 0,
                                         .hold_s = hold_s,
                                         .move = is_moved};
    return put_place(ca, &place, result);
}

enum ca_code ca_consumer_remove(struct ca *ca, const char *name, struct ca_result *result)
{
    return put_place(ca, &(struct consumer_place){.name = client_text(name)}, result);
}
