#include "consensus/retire_notices.h"

#include "common/log.h"
#include "protocol/net/handshakes.h"

enum {
    /* The event loop has room for this many connections. If more members were removed, they are
     * contacted in groups of this size, each group for TURN_MS at a time. */
    OPEN_MAX = 8,
    TURN_MS = 10000,
};

static void send_notice(void *owner)
{
    struct retire_notice *notice = owner;
    const struct former_member *member = notice->member;
    struct raft_status status;
    struct message message = {.type = MESSAGE_RETIRE,
                              .retire = {member->history, member->successor, member->incarnation}};
    raft_status(notice->raft, &status);
    memcpy(message.peer.cluster, status.cluster, CLUSTER_ID_SIZE);
    message.peer.history = status.head_history;
    message.peer.from = status.node;
    message.peer.from_incarnation = status.incarnation;
    if (channel_send(&notice->dialer.channel, &notice->queue, &message) == ERR_NONE)
        channel_flush(&notice->dialer.channel, &notice->queue);
}

static void on_down(void *owner)
{
    struct retire_notice *notice = owner;
    channel_queue_close(&notice->queue);
}

static void on_reply(void *owner, struct span body)
{
    struct retire_notice *notice = owner;
    struct message reply;
    if (notice->has_reply || message_decode(body, &reply) != ERR_NONE ||
        reply.type != MESSAGE_RETIRED)
        return;
    notice->has_reply = true;
    if (reply.retired.is_retired)
        log_info("former_member_retired", kv_text("endpoint", notice->member->endpoint));
    else
        log_info("former_member_not_retired", kv_text("endpoint", notice->member->endpoint));
}

static void on_ping(void *owner)
{
}

/* Connection attempts are frequent, so that removed members that come back online receive RETIRE
 * before they elect a leader among themselves. */
static const struct dialer_options dialer_options = {.up = send_notice,
                                                     .down = on_down,
                                                     .message = on_reply,
                                                     .ping = on_ping,
                                                     .read_ahead = 1 << 16,
                                                     .connect_ms = 2000,
                                                     .handshake_ms = HANDSHAKES_WAIT_MS,
                                                     .acknowledge_ms = 3000,
                                                     .retry_ms = 50,
                                                     .retry_max_ms = 250};

static bool has_joined(const struct retire_notice *notice)
{
    for (uint32_t slot = 0; slot < raft_peer_count(notice->raft); slot++) {
        struct raft_peer_view peer = raft_peer(notice->raft, slot);
        if (peer.member && memcmp(peer.key, notice->member->key, KEY_SIZE) == 0)
            return true;
    }
    return false;
}

static bool has_turn(const struct retire_notices *notices, uint32_t position)
{
    uint32_t turns = (notices->members.count + OPEN_MAX - 1) / OPEN_MAX;
    return position / OPEN_MAX == notices->loop->now_ms / TURN_MS % turns;
}

static void hang_up(struct retire_notice *notice)
{
    dialer_close(&notice->dialer, false);
    channel_queue_close(&notice->queue);
}

static void dial(struct retire_notices *notices, struct retire_notice *notice)
{
    const struct former_member *member = notice->member;
    enum err err = dialer_open(&notice->dialer, notices->loop, member->endpoint, notices->keys,
                               member->key, &dialer_options, notice);
    if (err == ERR_NONE)
        return;
    log_error("peer_not_reachable", kv_text("endpoint", member->endpoint), kv_err(err));
    notice->has_reply = true;
}

static bool applies(const struct retire_notices *notices, const struct raft_status *status)
{
    return status->has_cluster && status->history == notices->members.history;
}

void retire_notices_open(struct retire_notices *notices, struct loop *loop, const struct keys *keys,
                         const struct raft *raft, const char *data)
{
    notices->loop = loop;
    notices->keys = keys;
    former_members_read(&notices->members, data);
    for (uint32_t i = 0; i < notices->members.count; i++)
        notices->at[i] = (struct retire_notice){.member = &notices->members.at[i], .raft = raft};
}

void retire_notices_close(struct retire_notices *notices)
{
    for (uint32_t i = 0; i < notices->members.count; i++)
        hang_up(&notices->at[i]);
    notices->members.count = 0;
}

void retire_notices_tick(struct retire_notices *notices, const struct raft_status *status)
{
    for (uint32_t i = 0; i < notices->members.count; i++) {
        struct retire_notice *notice = &notices->at[i];
        if (!applies(notices, status) || notice->has_reply || has_joined(notice) ||
            !has_turn(notices, i))
            hang_up(notice);
        else if (notice->dialer.state == DIALER_CLOSED)
            dial(notices, notice);
        else if (notice->dialer.state == DIALER_UP)
            send_notice(notice);
    }
}

uint32_t retire_notices_count(const struct retire_notices *notices, const struct raft *raft)
{
    struct raft_status status;
    raft_status(raft, &status);
    return applies(notices, &status) ? notices->members.count : 0;
}
