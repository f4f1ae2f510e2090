/* key_probes.c - reads several keys with all requests in flight together. */
#include "client/c/handle/client.h"

#include "client/key_probes.h"

enum { HISTORY_ROWS = 2 };

struct probing {
    struct key_probe *probes;
    uint32_t pending;
    enum ca_code code;
};

static struct key_probe *probe_of(const struct probing *probing, struct span key)
{
    struct key_probe *probe = probing->probes;
    while (probe->key.data != key.data)
        probe++;
    return probe;
}

static void note_end(struct ca *ca, const struct client_request *request, bool has_failed)
{
    struct probing *probing = request->owner;
    enum ca_code code = request->result.error.code;
    probing->pending--;
    if (has_failed && (code == CA_TIMEOUT || code == CA_NO_LEADER))
        probing->code = client_fail_as(ca, &request->result.error);
}

static void on_value(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct key_probe *probe = probe_of(request->owner, request->message.get.key);
    probe->is_absent = reply == NULL && request->result.error.code == CA_NOT_FOUND;
    probe->is_known =
        reply != NULL && page_open(reply->get_is.change, true, &probe->page) == ERR_NONE;
    note_end(ca, request, reply == NULL);
}

static void on_history(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct key_probe *probe = probe_of(request->owner, request->message.key_history.key);
    probe->is_known =
        reply != NULL && page_open(reply->key_history_is.changes, false, &probe->page) == ERR_NONE;
    if (probe->is_known) {
        page_set_history_info(probe->page, &reply->key_history_is);
        client_add_cpu_time(ca, probe->page);
    }
    note_end(ca, request, reply == NULL);
}

static void ask_value(struct ca *ca, struct probing *probing, struct span key)
{
    struct client_request *request = requests_open(ca, MESSAGE_GET);
    if (request == NULL)
        return;
    request->message.get = (struct message_get){.key = key, .min_id = ca->seen};
    probing->pending++;
    requests_start(ca, request, on_value, probing);
}

static void ask_history(struct ca *ca, struct probing *probing, struct span key)
{
    struct client_request *request = requests_open(ca, MESSAGE_KEY_HISTORY);
    if (request == NULL)
        return;
    request->message.key_history = (struct message_key_history){
        .key = key,
        .limit = HISTORY_ROWS,
        .headers_only = true,
        .consistency = SPAN_TEXT("linearizable"),
        .limit_us = ca->read_limit_us,
        .min_id = ca->seen,
    };
    probing->pending++;
    requests_start(ca, request, on_history, probing);
}

static void await_replies(struct ca *ca, const struct probing *probing)
{
    while (probing->pending > 0)
        client_poll(ca, 1000);
}

/* Cancels the requests that got ERR_BUSY or ERR_QUOTA. If they were retried together, they would
 * exceed the client's limit again. */
static void cancel_limited(struct ca *ca, const struct probing *probing)
{
    for (size_t i = 0; i < ca->table_size; i++) {
        struct client_request *request = ca->table[i];
        if (request != NULL && request->owner == probing &&
            (request->attempt.error == ERR_BUSY || request->attempt.error == ERR_QUOTA)) {
            attempt_fail(&request->attempt, ERR_LIMIT);
            requests_finish(ca, request, NULL);
        }
    }
}

enum ca_code key_probes_read(struct ca *ca, struct key_probe *probes, uint32_t count)
{
    struct probing probing = {.probes = probes, .code = CA_OK};
    for (uint32_t i = 0; i < count; i++)
        if (probes[i].key.size > 0)
            ask_value(ca, &probing, SPAN_OF(probes[i].key));
    await_replies(ca, &probing);
    for (uint32_t i = 0; i < count && probing.code == CA_OK; i++)
        if (probes[i].is_absent)
            ask_history(ca, &probing, SPAN_OF(probes[i].key));
    await_replies(ca, &probing);
    return probing.code;
}

enum ca_code key_probes_read_histories(struct ca *ca, struct key_probe *probes, uint32_t count)
{
    struct probing probing = {.probes = probes, .code = CA_OK};
    for (uint32_t i = 0; i < count; i++)
        if (probes[i].key.size > 0)
            ask_history(ca, &probing, SPAN_OF(probes[i].key));
    while (probing.pending > 0) {
        client_poll(ca, 1000);
        cancel_limited(ca, &probing);
    }
    return probing.code;
}
