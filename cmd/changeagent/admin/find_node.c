#include "cmd/changeagent/admin/find_node.h"

#include "client/private.h"

#include <stdio.h>
#include <string.h>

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
