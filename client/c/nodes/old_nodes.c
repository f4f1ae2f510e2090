#include "client/c/nodes/old_nodes.h"

#include "common/text.h"

/* Only the replies since the last such failure count, because a node may have been upgraded. */
static bool are_all_too_old(const struct ca *ca)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        const struct node *node = &ca->nodes[slot];
        bool has_replied = node->is_too_old && (ca->old_nodes >> slot & 1) != 0;
        if (node->conn.up ? !has_replied : ca->endpoints.at[slot].sources != 0)
            return false;
    }
    return true;
}

static void fail_waiting_requests(struct ca *ca)
{
    for (uint64_t at = 0; at < ca->table_size; at++) {
        struct client_request *request = ca->table[at];
        if (request == NULL || request->pinned)
            continue;
        client_describe_error(&request->result.error, ERR_UNSUPPORTED,
                              "every endpoint runs a version before 1.4.0, which this client does "
                              "not use; upgrade the nodes first");
        attempt_fail(&request->attempt, ERR_UNSUPPORTED);
        requests_finish(ca, request, NULL);
    }
}

bool old_nodes_on_hello(struct ca *ca, uint32_t slot, struct span version)
{
    char text[16];
    span_to_string(text, sizeof text, version);
    ca->nodes[slot].is_too_old = strverscmp(text, "1.4") < 0;
    if (!ca->nodes[slot].is_too_old)
        return false;
    ca->old_nodes |= UINT64_C(1) << slot;
    if (are_all_too_old(ca)) {
        ca->old_nodes = 0;
        fail_waiting_requests(ca);
    }
    return true;
}
