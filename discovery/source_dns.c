#include "discovery/source_dns.h"

#include "common/log.h"

#include <stdio.h>

enum { STEP_MS = 500, QUICK_MS = 2000, POLL_MIN_S = 5, DEFAULT_PORT = 7603 };

static void log_failure(struct source_dns *source, const char *reason)
{
    if (strcmp(source->failure, reason) == 0)
        return;
    snprintf(source->failure, sizeof source->failure, "%s", reason);
    if (reason[0] != '\0')
        log_warn("srv_failed", kv_text("name", source->name), kv_text("reason", reason),
                 kv_u64("addresses_kept", source->last.count));
}

static bool is_same(const struct srv_answer *a, const struct srv_answer *b)
{
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++) { /* DNS servers return the records in any order */
        bool found = false;
        for (uint32_t j = 0; j < b->count && !found; j++)
            found = strcmp(a->at[i].endpoint, b->at[j].endpoint) == 0;
        if (!found)
            return false;
    }
    return true;
}

static void sort_by_priority(struct srv_answer *answer)
{
    for (uint32_t i = 1; i < answer->count; i++)
        for (uint32_t j = i; j > 0 && answer->at[j].priority < answer->at[j - 1].priority; j--) {
            struct srv_target first = answer->at[j];
            answer->at[j] = answer->at[j - 1];
            answer->at[j - 1] = first;
        }
}

static void take_answer(struct source_dns *source, const struct srv_answer *answer)
{
    source->has_records = source->has_records || !answer->is_fallback;
    if (answer->dropped > 0)
        log_warn("address_dropped", kv_text("name", source->name),
                 kv_u64("dropped", answer->dropped), kv_u64("at_most", SRV_TARGETS_MAX));
    if (is_same(answer, &source->last))
        return;
    source->last = *answer;
    sort_by_priority(&source->last);
    log_info("srv_found", kv_text("name", source->name), kv_u64("servers", answer->count));
    source->on_answer(source->owner, answer);
}

static uint64_t pause_s(const struct source_dns *source, const struct srv_answer *answer)
{
    uint64_t pause = source->failure[0] == '\0' ? source->poll_s : POLL_MIN_S;
    if (source->failure[0] == '\0' && answer->ttl_s < pause)
        pause = answer->ttl_s;
    return pause > POLL_MIN_S ? pause : POLL_MIN_S;
}

/* Starts a lookup. Once the name has had SRV records, it is never resolved as a plain host name,
 * even if the records disappear for a while. */
static struct srv_lookup *open_lookup(const struct source_dns *source)
{
    return srv_lookup_open(source->name, source->server, source->has_records ? 0 : DEFAULT_PORT);
}

static void step(void *owner)
{
    struct source_dns *source = owner;
    const struct srv_answer *answer = NULL;
    const char *reason = "a thread for the lookup could not be started";
    if (source->lookup == NULL) {
        if (source->loop->now_ms <
            source->asked_ms + (source->is_settled ? source->pause_ms : QUICK_MS))
            return;
        source->lookup = open_lookup(source);
    }
    enum err err =
        source->lookup != NULL ? srv_lookup_result(source->lookup, &answer, &reason) : ERR_SYSTEM;
    if (err == ERR_BUSY)
        return;
    if (err == ERR_NONE && answer->count > 0)
        take_answer(source, answer);
    char text[SRV_REASON_MAX];
    bool names_target = err == ERR_NONE && answer->unresolved[0] != '\0';
    snprintf(text, sizeof text, "%s%s%.128s", reason, names_target ? ": " : "",
             names_target ? answer->unresolved : "");
    log_failure(source, text);
    source->asked_ms = source->loop->now_ms;
    source->pause_ms = 1000 * pause_s(source, answer);
    srv_lookup_close(source->lookup);
    source->lookup = NULL;
}

enum err source_dns_open(struct source_dns *source, struct loop *loop)
{
    source->loop = loop;
    source->lookup = open_lookup(source);
    if (source->lookup == NULL) {
        fprintf(
            stderr,
            "node/srv, discovery/dns: '%.100s' is not a DNS name, or '%.50s' is not IPV4:PORT\n",
            source->name, source->server != NULL ? source->server : "");
        return ERR_CONFIG;
    }
    loop_add_timer(loop, STEP_MS, STEP_MS, step, source);
    return ERR_NONE;
}

void source_dns_close(struct source_dns *source)
{
    srv_lookup_close(source->lookup);
    source->lookup = NULL;
}
