#include "consensus/discovery_link.h"

#include "common/text.h"
#include "consensus/report.h"

#include <stdio.h>

/* Returns true if this server has a leader. The role is checked too, because a server that was
 * removed from the cluster still reports its last leader. */
static bool has_leader(const struct raft_status *status)
{
    return status->leader != 0 && status->role != ROLE_OUTSIDE;
}

static bool is_unsettled(const struct discovery_link *discovery, const struct raft_status *status)
{
    for (uint32_t slot = 0; slot < raft_peer_count(discovery->raft); slot++)
        if (raft_peer(discovery->raft, slot).member && !peer_link_is_up(discovery->peers, slot))
            return true;
    return !has_leader(status);
}

static void list_apis(const struct raft *raft, struct texts *apis)
{
    for (uint32_t slot = 0; slot < raft_peer_count(raft); slot++) {
        const char *api = raft_peer(raft, slot).api;
        if (api[0] != '\0')
            apis->at[apis->count++] = SPAN_TEXT(api);
    }
}

static enum err send_state(struct discovery_link *discovery, const struct raft_status *status)
{
    struct message reply = {.type = MESSAGE_HINTED}, report;
    char cluster[REPORT_CLUSTER_SIZE];
    report_leader(status, cluster, &report);
    reply.hinted.count = discovery->hint_count;
    reply.hinted.self = SPAN_TEXT(discovery->self);
    reply.hinted.incarnation = status->incarnation;
    reply.hinted.role = report.leader_is.role;
    reply.hinted.cluster = report.leader_is.cluster;
    reply.hinted.history = status->history;
    reply.hinted.unsettled = is_unsettled(discovery, status);
    reply.hinted.was_member = discovery->was_member;
    list_apis(discovery->raft, &reply.hinted.apis);
    TRY(link_send(discovery->link, discovery->neighbour, &reply));
    discovery->sent_unsettled = reply.hinted.unsettled;
    discovery->sent_was_member = reply.hinted.was_member;
    return ERR_NONE;
}

enum err discovery_link_reply(struct discovery_link *discovery, uint32_t neighbour,
                              const struct message_hints *hints, uint32_t count)
{
    struct raft_status status;
    discovery->is_connected = true;
    discovery->neighbour = neighbour;
    discovery->hint_count = count;
    if (!span_to_string(discovery->waits_for, sizeof discovery->waits_for, hints->waits_for))
        discovery->waits_for[0] = '\0';
    raft_status(discovery->raft, &status);
    return send_state(discovery, &status);
}

void discovery_link_on_down(struct discovery_link *discovery, uint32_t neighbour)
{
    if (discovery->neighbour != neighbour)
        return;
    discovery->is_connected = false;
    discovery->waits_for[0] = '\0';
}

void discovery_link_on_status(struct discovery_link *discovery, struct raft_status *status)
{
    if (has_leader(status) && status->commit_index > 0 &&
        status->commit_index >= status->leader_commit)
        discovery->was_member = true;
    if (has_leader(status) || status->waits_for[0] == '\0' || discovery->waits_for[0] == '\0')
        return;
    size_t used = strlen(status->waits_for), room = sizeof status->waits_for - used;
    if ((size_t)snprintf(status->waits_for + used, room, "; discovery waits for %s",
                         discovery->waits_for) >= room)
        status->waits_for[used] = '\0'; /* undo: truncation could split a UTF-8 character */
}

void discovery_link_tick(struct discovery_link *discovery, const struct raft_status *status)
{
    if (discovery->is_connected && (discovery->sent_was_member != discovery->was_member ||
                                    discovery->sent_unsettled != is_unsettled(discovery, status)))
        (void)!send_state(discovery, status); /* a failed send is retried at the next tick */
}
