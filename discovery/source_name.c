#include "discovery/source_name.h"

#include "common/log.h"

enum { STEP_MS = 50, FIRST_PAUSE_MS = 2000, LONGEST_PAUSE_MS = 60000 };

static bool has(const struct server_name *name, const char *endpoint)
{
    for (uint32_t i = 0; i < name->count; i++)
        if (strcmp(name->at[i], endpoint) == 0)
            return true;
    return false;
}

/* Compares two sets of addresses, which DNS returns in any order. */
static bool is_same(const struct server_name *a, const struct server_name *b)
{
    bool same = a->count == b->count;
    for (uint32_t i = 0; i < a->count; i++)
        same = same && has(b, a->at[i]);
    return same;
}

static void take_answer(struct source_name *source, const struct address *found, uint32_t count)
{
    static struct server_name name; /* too large for the stack */
    server_name_fill(&name, found, count);
    if (name.count < 2 || is_same(&name, &source->last))
        return;
    source->last = name;
    log_info("name_found", kv_text("name", source->endpoint), kv_u64("servers", name.count));
    source->on_answer(source->owner);
}

static void step(void *owner)
{
    struct source_name *source = owner;
    struct address found[ADDRESSES_MAX];
    uint32_t count = 0;
    if (source->lookup == NULL)
        source->lookup = address_lookup_open(source->endpoint);
    enum err err =
        source->lookup != NULL ? address_lookup_result(source->lookup, found, &count) : ERR_SYSTEM;
    if (err == ERR_BUSY) {
        loop_move_timer(source->loop, source->timer, STEP_MS);
        return;
    }
    address_lookup_close(source->lookup);
    source->lookup = NULL;
    if (err == ERR_NONE)
        take_answer(source, found, count);
    loop_move_timer(source->loop, source->timer, source->pause_ms);
    source->pause_ms *= source->pause_ms < LONGEST_PAUSE_MS ? 2 : 1;
}

void source_name_open(struct source_name *source, struct service_base *base)
{
    if (base->join != NULL || !server_name_find(&base->servers, source->endpoint))
        return;
    source->loop = &base->loop;
    source->pause_ms = FIRST_PAUSE_MS;
    source->timer = loop_add_timer(&base->loop, 0, 0, step, source);
}

void source_name_close(struct source_name *source)
{
    address_lookup_close(source->lookup);
    source->lookup = NULL;
}
