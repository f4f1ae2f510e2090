#include "discovery/roster.h"

#include "common/endpoint.h"

#include <assert.h>
#include <stdlib.h>

bool found_server_parse(struct span line, struct found_server *server, const char **reason)
{
    struct server_entry entry;
    if (!server_entry_parse(line, &entry, reason))
        return false;
    size_t size = entry.endpoint.size;
    if (size + 1 + entry.key.size > FOUND_SERVER_MAX) {
        *reason = "longer than 255 bytes";
        return false;
    }
    memcpy(server->text, entry.endpoint.data, size);
    server->endpoint_size = (uint32_t)size;
    if (entry.key.size > 0)
        server->text[size++] = ' ';
    memcpy(server->text + size, entry.key.size > 0 ? entry.key.data : (const uint8_t *)"",
           entry.key.size);
    server->text[size + entry.key.size] = '\0';
    return true;
}

static bool same_endpoint(const struct found_server *a, const struct found_server *b)
{
    return span_equal(SPAN(a->text, a->endpoint_size), SPAN(b->text, b->endpoint_size));
}

/* The first entry with an endpoint is kept. */
static void add(struct roster_list *list, const struct found_server *server)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (same_endpoint(&list->at[i], server))
            return;
    if (list->count == ROSTER_HINTS_MAX)
        list->dropped++;
    else
        list->at[list->count++] = *server;
}

static bool lists_equal(const struct roster_list *a, const struct roster_list *b)
{
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(a->at[i].text, b->at[i].text) != 0)
            return false;
    return true;
}

static void merge(struct roster *roster, struct roster_list *hints)
{
    hints->count = hints->dropped = 0;
    for (uint32_t source = 0; source < SOURCE_COUNT; source++)
        for (uint32_t i = 0; i < roster->servers[source].count; i++)
            add(hints, &roster->servers[source].at[i]);
}

static void finish(struct roster *roster, enum source source, struct roster_output *out)
{
    static struct roster_list merged; /* too large for the stack */
    roster->servers[source] = roster->pending[source];
    merge(roster, &merged);
    if (!lists_equal(&merged, &roster->hints)) {
        roster->hints = merged;
        out->send = roster->link_up;
    }
}

void roster_step(struct roster *roster, const struct roster_input *in, struct roster_output *out)
{
    out->send = false;
    switch (in->kind) {
    case ROSTER_BEGIN:
        roster->pending[in->source].count = roster->pending[in->source].dropped = 0;
        break;
    case ROSTER_FOUND:
        add(&roster->pending[in->source], in->server);
        break;
    case ROSTER_END:
        finish(roster, in->source, out);
        break;
    case ROSTER_LINK_UP:
        roster->link_up = true;
        out->send = true;
        break;
    case ROSTER_INPUT_COUNT:
        assert(!"no such input");
    }
    roster_assert(roster);
}

void roster_assert(const struct roster *roster)
{
    assert(roster->hints.count <= ROSTER_HINTS_MAX);
    for (uint32_t i = 0; i < roster->hints.count; i++)
        for (uint32_t j = 0; j < i; j++)
            assert(!same_endpoint(&roster->hints.at[i], &roster->hints.at[j]));
}
