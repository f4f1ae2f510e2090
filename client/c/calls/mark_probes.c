/* mark_probes.c - reads the history of a key back to its last value. */
#include "client/c/handle/client.h"

#include "client/mark_probes.h"
#include "protocol/log/change.h"
#include "protocol/log/private_mark.h"

enum { PENDING_MAX = 64 };

static void ask(struct ca *ca, struct mark_probe *probe, uint64_t before);

static void read_page(struct mark_probe *probe, const struct ca_page *page)
{
    for (uint32_t i = 0; i < ca_page_count(page) && !probe->is_known; i++) {
        const struct ca_row *row = ca_page_row(page, i);
        if (!probe->has_change)
            probe->id = row->removes ? 0 : row->id;
        probe->has_change = true;
        probe->is_known = !row->removes;
        probe->is_private = probe->is_known && private_mark_is_in(SPAN_OF(row->headers));
    }
}

static void on_history(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct mark_probe *probe = request->owner;
    struct mark_probes *group = probe->group;
    const struct ca_error *error = &request->result.error;
    struct ca_page *page = NULL;
    group->pending--;
    if (reply == NULL && (error->code == CA_TIMEOUT || error->code == CA_NO_LEADER))
        group->error = *error;
    if (reply != NULL && page_open(reply->key_history_is.changes, false, &page) == ERR_NONE) {
        read_page(probe, page);
        ca_page_close(page);
        probe->is_known = probe->is_known || reply->key_history_is.at_end;
        if (!probe->is_known) {
            ask(ca, probe, reply->key_history_is.next);
            return;
        }
    }
    probe = group->waiting;
    if (probe != NULL && group->error.code == CA_OK) {
        group->waiting = probe->next_waiting;
        ask(ca, probe, 0);
    }
}

/* It does not wait for the changes that the handle has seen, since a restore may have lost them. */
static void ask(struct ca *ca, struct mark_probe *probe, uint64_t before)
{
    struct mark_probes *group = probe->group;
    struct client_request *request = requests_open(ca, MESSAGE_KEY_HISTORY);
    if (request == NULL) {
        (void)client_no_memory(ca);
        group->error = *ca_last_error(ca);
        return;
    }
    request->message.key_history = (struct message_key_history){
        .key = SPAN_OF(probe->key),
        .before = before,
        .limit = 1,
        .headers_only = true,
        .marks_only = true,
        .consistency = group->is_linearizable ? SPAN_TEXT("linearizable") : (struct span){0},
    };
    group->pending++;
    requests_start(ca, request, on_history, probe);
    if (group->end_ms != 0) {
        request->attempt.deadline_ms = group->end_ms;
        request->attempt.counts_silence = false;
    }
}

void mark_probe_start(struct ca *ca, struct mark_probe *probe)
{
    struct mark_probes *group = probe->group;
    if (probe->key.size > CHANGE_KEY_MAX)
        return; /* the put will say so */
    if (group->pending < PENDING_MAX) {
        ask(ca, probe, 0);
        return;
    }
    probe->next_waiting = group->waiting;
    group->waiting = probe;
}
