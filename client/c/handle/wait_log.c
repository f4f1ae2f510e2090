#include "client/c/handle/client.h"

#include "common/clock.h"
#include "common/text.h"

#include <stdio.h>

enum { WAIT_MS = 2000 };

static void log_reason(struct ca *ca, enum err error)
{
    char text[2 * CLIENT_TEXT_MAX - 16] = "", unused[NODE_LIST_UNUSED_MAX];
    size_t used = 0;
    if (error != ERR_NONE)
        used = (size_t)snprintf(text, sizeof text, "%s: %s", err_name(error),
                                ca->wait_log.detail[0] != 0 ? ca->wait_log.detail
                                                            : err_sentence(error));
    if (ca->srv.failure != NULL && used < sizeof text)
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%s: %s", used > 0 ? "; " : "",
                                 ca->srv.endpoint, ca->srv.failure);
    for (uint32_t slot = 0; slot < ca->endpoints.count && used < sizeof text; slot++) {
        const struct node *node = &ca->nodes[slot];
        const char *failure = node_list_describe_unused(ca, slot, unused);
        if (failure == NULL)
            failure = node->conn.refusals > 0 ? "the key is not accepted" : node->conn.failure;
        if (failure != NULL || (error == ERR_NONE && !ca->endpoints.at[slot].is_closed))
            used +=
                (size_t)snprintf(text + used, sizeof text - used, "%s%s: %s", used > 0 ? "; " : "",
                                 node->endpoint, failure != NULL ? failure : "no reply");
    }
    client_log(ca, "waits:", text);
}

/* A request in flight does not count as stuck during its first attempt, or while its connection is
 * transferring data. */
void wait_log_note(struct ca *ca, const struct client_request *request)
{
    const struct attempt *attempt = &request->attempt;
    if (attempt->state == ATTEMPT_SENT &&
        (attempt->count == 1 ||
         client_is_transferring(&ca->nodes[request->slot], clock_now_ms(), WAIT_MS)))
        return;
    ca->wait_log.is_stuck = true;
    ca->wait_log.error = attempt->has_error ? attempt->error : ERR_NONE;
    const struct ca_error *said = &request->result.error;
    bool has_detail = strcmp(said->name, err_name(ca->wait_log.error)) == 0;
    span_to_string(ca->wait_log.detail, sizeof ca->wait_log.detail,
                   SPAN_TEXT(has_detail ? said->detail : ""));
}

/* Returns true if the handle has followers (readers of the log) but no node is ready. Followers
 * need this separate check, because they read a stream and normally have no request in flight. */
static bool has_lost_followers(const struct ca *ca)
{
    uint32_t slot;
    return ca->follows != NULL && !endpoints_next(&ca->endpoints, 0, &slot);
}

void wait_log_tick(struct ca *ca, uint64_t now_ms)
{
    struct wait_log *wait = &ca->wait_log;
    if (!wait->is_stuck && !has_lost_followers(ca)) {
        if (ca->request_count == 0 && !(wait->logged && wait->has_timed_out))
            wait_log_end(ca);
        return;
    }
    if (wait->since_ms == 0)
        wait->since_ms = now_ms;
    if ((!wait->logged || wait->has_news) && now_ms - wait->since_ms >= WAIT_MS) {
        wait->logged = true;
        wait->has_news = false;
        log_reason(ca, wait->error);
    }
    wait->is_stuck = false;
    wait->error = ERR_NONE;
}

void wait_log_end(struct ca *ca)
{
    char text[32];
    if (ca->wait_log.logged) {
        snprintf(text, sizeof text, "%llu s",
                 (unsigned long long)(clock_now_ms() - ca->wait_log.since_ms) / 1000);
        client_log(ca, "continues after", text);
    }
    ca->wait_log = (struct wait_log){0};
}
