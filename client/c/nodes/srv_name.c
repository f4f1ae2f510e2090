#include "client/c/nodes/srv_name.h"

#include "client/c/handle/client.h"
#include "client/c/nodes/srv_order.h"
#include "client/private.h"
#include "common/clock.h"
#include "common/text.h"

#include <unistd.h>

enum { TTL_MIN_MS = 5000, TTL_MAX_MS = 60000, AGAIN_MS = 1000, PREFERRED_MS = 250 };

static const char no_reply_yet[] = "the name server has not replied yet";

static uint16_t default_port(bool has_keys)
{
    return has_keys ? 7603 : 7600;
}

static void begin_lookup(struct srv_name *srv)
{
    srv->lookup = srv_lookup_open(srv->endpoint + strlen("srv://"), NULL, srv->fallback_port);
}

/* Interprets the results of srv_lookup_result. Returns the reason why no server was found, or NULL
 * on success. */
static const char *find_failure(enum err err, const struct srv_answer *answer, const char *reason)
{
    if (err != ERR_NONE)
        return err == ERR_BUSY ? no_reply_yet : reason;
    return answer->count == 0 ? reason : NULL;
}

static void draw_order(const struct srv_answer *answer, uint32_t order[SRV_TARGETS_MAX])
{
    uint32_t random[SRV_TARGETS_MAX];
    random_fill(random, sizeof random);
    srv_order(answer, random, order);
}

static void take_answer(struct srv_name *srv, const struct srv_answer *answer, uint64_t now_ms,
                        struct span endpoints[SRV_TARGETS_MAX])
{
    uint32_t order[SRV_TARGETS_MAX];
    draw_order(answer, order);
    for (uint32_t i = 0; i < answer->count; i++) {
        endpoints[i] = SPAN_TEXT(answer->at[order[i]].endpoint);
        srv->priorities[i] = answer->at[order[i]].priority;
    }
    srv->ttl_ms = min_u64(answer->ttl_s * 1000ull, TTL_MAX_MS);
    if (!answer->is_fallback)
        srv->fallback_port = 0;
    if (srv->found_ms == 0)
        srv->found_ms = now_ms;
}

static bool is_due(const struct ca *ca, uint64_t now_ms)
{
    uint32_t ready;
    uint64_t age_ms = now_ms - ca->srv.ended_ms;
    if (!endpoints_next(&ca->endpoints, 0, &ready))
        return age_ms >= AGAIN_MS;
    return age_ms >= TTL_MIN_MS && age_ms >= ca->srv.ttl_ms;
}

bool srv_name_open(struct srv_name *srv, const char *endpoint, bool has_keys)
{
    if (srv->endpoint[0] != '\0')
        return false; /* only one srv:// name is allowed, as it stands for all servers */
    span_to_string(srv->endpoint, sizeof srv->endpoint, SPAN_TEXT(endpoint));
    srv->failure = no_reply_yet;
    srv->fallback_port = default_port(has_keys);
    begin_lookup(srv);
    return srv->lookup != NULL;
}

void srv_name_close(struct srv_name *srv)
{
    srv_lookup_close(srv->lookup);
    srv->lookup = NULL;
    srv->has_ended = false;
}

uint32_t srv_name_tick(struct ca *ca, uint64_t now_ms, struct span endpoints[SRV_TARGETS_MAX])
{
    struct srv_name *srv = &ca->srv;
    const struct srv_answer *answer = NULL;
    const char *reason = NULL;
    if (srv->has_ended)
        srv_name_close(srv);
    if (srv->lookup == NULL) {
        if (srv->endpoint[0] != '\0' && is_due(ca, now_ms))
            begin_lookup(srv);
        return 0;
    }
    enum err err = srv_lookup_result(srv->lookup, &answer, &reason);
    if (err == ERR_BUSY)
        return 0;
    srv->failure = find_failure(err, answer, reason);
    srv->has_ended = true;
    srv->ended_ms = now_ms;
    if (srv->failure != NULL) {
        client_log(ca, "no servers from DNS:", srv->failure);
        return 0;
    }
    take_answer(srv, answer, now_ms, endpoints);
    return answer->count;
}

bool srv_name_is_pending(const struct srv_name *srv)
{
    return srv->endpoint[0] != '\0' && srv->found_ms == 0;
}

bool srv_name_awaits_preferred(const struct ca *ca)
{
    if (ca->srv.found_ms == 0 || ca->received_ms >= ca->srv.found_ms + PREFERRED_MS)
        return false;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (ca->endpoints.at[slot].state == ENDPOINT_UNKNOWN &&
            ca->nodes[slot].conn.failure == NULL && endpoints_is_preferred(&ca->endpoints, slot))
            return true;
    return false;
}

const char *srv_name_list(const char *name, bool has_keys, uint64_t wait_ms,
                          void (*add)(void *owner, const char *endpoint), void *owner)
{
    const struct srv_answer *answer = NULL;
    const char *reason = NULL;
    uint32_t order[SRV_TARGETS_MAX];
    uint64_t end_ms = clock_now_ms() + wait_ms;
    struct srv_lookup *lookup = srv_lookup_open(name, NULL, default_port(has_keys));
    enum err err = ERR_BUSY;
    if (lookup == NULL)
        return "this is not a valid name";
    while (err == ERR_BUSY && clock_now_ms() < end_ms) {
        usleep(SRV_NAME_POLL_MS * 1000);
        err = srv_lookup_result(lookup, &answer, &reason);
    }
    const char *failure = find_failure(err, answer, reason);
    if (err == ERR_NONE) {
        draw_order(answer, order);
        for (uint32_t i = 0; i < answer->count; i++)
            add(owner, answer->at[order[i]].endpoint);
    }
    srv_lookup_close(lookup);
    return failure;
}
