#include "consensus/leader_watchers.h"

#include "common/log.h"
#include "consensus/report.h"

enum { IDLE_TICKS_MAX = 2 };

void leader_watchers_send(struct leader_watchers *watchers, struct link *link,
                          const struct message *message)
{
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (watchers->at[i])
            link_notify(link, i, message);
}

static void send_status(struct leader_watchers *watchers, struct link *link,
                        const struct raft_status *status)
{
    struct message message;
    char cluster[REPORT_CLUSTER_SIZE];
    report_leader(status, cluster, &message);
    message.leader_is.self = SPAN_TEXT(watchers->self);
    watchers->sent = *status;
    watchers->idle_ticks = 0;
    leader_watchers_send(watchers, link, &message);
}

void leader_watchers_add(struct leader_watchers *watchers, struct link *link, uint32_t neighbour,
                         const struct raft_status *status)
{
    struct message message;
    char cluster[REPORT_CLUSTER_SIZE];
    report_leader(status, cluster, &message);
    message.leader_is.self = SPAN_TEXT(watchers->self);
    watchers->at[neighbour] = true;
    link_notify(link, neighbour, &message);
}

static void log_role(const struct raft_status *status)
{
    char leader[NODE_ID_TEXT_SIZE];
    node_id_print(status->leader, leader);
    log_info("role", kv_text("role", status->role_name), kv_u64("term", status->term),
             kv_text("leader", leader), kv_text("waits_for", status->waits_for));
}

/* Without another line, the log would end with what a new leader was waiting for. */
static bool has_leader_recovered(const struct raft_status *status, const struct raft_status *sent)
{
    return strcmp(status->role_name, "leader") == 0 && sent->waits_for[0] != '\0' &&
           status->waits_for[0] == '\0';
}

/* The api holds back old states from watches meanwhile, so it must know before they are applied. */
static bool lacks_entries(const struct raft_status *status)
{
    return status->leader_commit > status->last_index;
}

bool leader_watchers_update(struct leader_watchers *watchers, struct link *link,
                            const struct raft_status *status)
{
    const struct raft_status *sent = &watchers->sent;
    if (!report_differs(status, sent) && lacks_entries(status) == lacks_entries(sent))
        return false;
    if (status->role != sent->role || status->role_name != sent->role_name ||
        status->leader != sent->leader || has_leader_recovered(status, sent))
        log_role(status);
    send_status(watchers, link, status);
    return true;
}

void leader_watchers_tick(struct leader_watchers *watchers, struct link *link,
                          const struct raft_status *status)
{
    bool news = status->commit_index != watchers->sent.commit_index ||
                status->leader_commit != watchers->sent.leader_commit;
    if (news || ++watchers->idle_ticks >= IDLE_TICKS_MAX)
        send_status(watchers, link, status);
}
