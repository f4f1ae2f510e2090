#include "cmd/changeagent/admin/find_node.h"

#include "client/private.h"

#include <stdio.h>
#include <string.h>

enum { SEARCH_TIMEOUT_MS = 2000 };

bool find_node(struct ca *ca, const struct args *args, const char *name, struct found_node *found)
{
    found->silent = NULL;
    for (uint32_t slot = 0; slot < args->endpoints.count; slot++) {
        struct ca_status status;
        bool answered = ca_status(ca, (int)slot, &status) == CA_OK;
        bool matches =
            answered && (strcmp(name, status.name) == 0 || strcmp(name, status.node) == 0 ||
                         strcmp(name, node_list_endpoint(ca, slot)) == 0);
        if (!answered)
            found->silent = args->endpoints.at[slot];
        found->slot = (int)slot;
        snprintf(found->id, sizeof found->id, "%s", status.node);
        snprintf(found->name, sizeof found->name, "%s", status.name);
        found->is_removed = strcmp(status.role, "removed") == 0;
        ca_status_close(&status);
        if (matches)
            return true;
    }
    return false;
}

enum ca_code find_node_open(const struct args *args, const char *endpoint, struct ca **ca)
{
    struct args search = *args;
    search.default_timeout_ms = SEARCH_TIMEOUT_MS;
    if (endpoint != NULL) {
        search.endpoints = (struct args_list){.at = {endpoint}, .count = 1};
        search.portless.count = 0;
    }
    return args_open(&search, NULL, ca);
}

void find_node_refresh_members(const struct ca *ca, const struct args *args,
                               struct ca_members *members)
{
    struct args quick = *args;
    quick.timeout_ms = min_u64(args->timeout_ms, SEARCH_TIMEOUT_MS);
    for (uint32_t slot = 0; members->stale && slot < args->endpoints.count; slot++) {
        struct ca_members other;
        struct ca *direct;
        if (node_reach_of(ca, slot) == NODE_FAILED ||
            find_node_open(&quick, args->endpoints.at[slot], &direct) != CA_OK)
            continue;
        if (ca_members(direct, NULL, 0, 0, 0, &other) == CA_OK && !other.stale)
            *members = other;
        ca_close(direct);
    }
}
