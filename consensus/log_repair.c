#include "consensus/log_repair.h"

#include "common/log.h"

enum { EVERY_MS = 400, REQUEST_MS = 2000, SERVE_MS = 2000 };

#define PAGE_BYTES  KiB(512)
#define TICKET_FLAG (UINT64_C(1) << 63) /* tells these tickets from those of the core */

static void fill_head(const struct log_repair *repair, uint32_t slot, struct message *message)
{
    struct raft_status status;
    struct raft_peer_view peer = raft_peer(repair->raft, slot);
    struct peer_head *head = &message->peer;
    raft_status(repair->raft, &status);
    memcpy(head->cluster, status.cluster, CLUSTER_ID_SIZE);
    head->history = status.head_history;
    head->from = status.node;
    head->from_incarnation = status.incarnation;
    head->to = peer.node;
    head->to_incarnation = peer.incarnation;
    head->term = status.term;
}

static void send_to_storage(struct log_repair *repair, struct span entries, struct span row)
{
    struct message message = {.type = MESSAGE_MEND, .mend = {entries, row}};
    repair->due_ms = repair->loop->now_ms + REQUEST_MS;
    link_notify(repair->state_thread, 0, &message);
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Chooses another member, in turn. False: there is none. */
static bool next_member(struct log_repair *repair)
{
    uint32_t count = raft_peer_count(repair->raft);
    for (uint32_t i = 1; i <= count; i++) {
        uint32_t slot = (repair->slot + i) % count;
        if (!raft_peer(repair->raft, slot).member)
            continue;
        repair->slot = slot;
        return true;
    }
    return false;
}

static void on_mend_at(struct log_repair *repair, const struct message_mend_at *at)
{
    struct message message = {.type = MESSAGE_GIVE};
    bool unchanged = at->from == repair->wanted; /* the last member could not help */
    bool member = repair->slot < raft_peer_count(repair->raft) &&
                  raft_peer(repair->raft, repair->slot).member;
    repair->wanted = at->from;
    if (at->from == 0 || ((unchanged || !member) && !next_member(repair)))
        return;
    fill_head(repair, repair->slot, &message);
    message.give.from = at->from;
    message.give.to = at->to;
    message.give.key = at->key;
    repair->due_ms =
        repair->loop->now_ms + REQUEST_MS + peer_link_round_trip_ms(repair->peers, repair->slot);
    peer_link_send(repair->peers, repair->slot, &message);
}

/* If no member can help, asking the next one immediately would be a busy loop. */
static void on_given(struct log_repair *repair, const struct message_given *given)
{
    if (given->entries.size > 0 || given->row.size > 0)
        send_to_storage(repair, given->entries, given->row);
    else
        repair->due_ms = 0;
}

/* ---- giving ---------------------------------------------------------------------------------- */

static void on_give(struct log_repair *repair, uint32_t slot, const struct message_give *give)
{
    struct message message = {.type = MESSAGE_FETCH};
    struct raft_status status;
    uint64_t now = repair->loop->now_ms;
    raft_status(repair->raft, &status);
    if (!raft_peer(repair->raft, slot).member || give->from == 0 ||
        give->from > status.commit_index || (repair->serving && now < repair->serve_due_ms))
        return; /* the other server repeats the request, or asks another one */
    repair->serving = true;
    repair->serve_slot = slot;
    repair->serve_from = give->from;
    repair->serve_due_ms = now + SERVE_MS;
    message.fetch.ticket = repair->serve_ticket = (repair->serve_ticket + 1) | TICKET_FLAG;
    message.fetch.from = give->from;
    message.fetch.to = give->to < status.commit_index ? give->to : status.commit_index;
    message.fetch.bytes = PAGE_BYTES;
    message.fetch.key = give->key;
    link_notify(repair->state_thread, 0, &message);
}

static void send_page(struct log_repair *repair, const struct message_fetched *fetched)
{
    struct message message = {.type = MESSAGE_GIVEN};
    if (!repair->serving || fetched->ticket != repair->serve_ticket ||
        repair->serve_slot >= raft_peer_count(repair->raft))
        return;
    repair->serving = false;
    fill_head(repair, repair->serve_slot, &message);
    message.given.from = repair->serve_from;
    message.given.entries = fetched->entries;
    message.given.row = fetched->row;
    peer_link_send(repair->peers, repair->serve_slot, &message);
}

static void on_timer(void *owner)
{
    struct log_repair *repair = owner;
    if (repair->wanted != 0 && repair->due_ms != 0 &&
        peer_link_is_receiving(repair->peers, repair->slot)) /* the page may be on its way */
        repair->due_ms = repair->loop->now_ms + REQUEST_MS;
    if (repair->loop->now_ms >= repair->due_ms)
        send_to_storage(repair, SPAN(NULL, 0), SPAN(NULL, 0));
}

/* ---- public, in header order ----------------------------------------------------------------- */

void log_repair_open(struct log_repair *repair, const struct raft *raft, struct peer_link *peers,
                     struct link *state_thread, struct loop *loop)
{
    *repair = (struct log_repair){
        .raft = raft, .peers = peers, .state_thread = state_thread, .loop = loop};
    loop_add_timer(loop, EVERY_MS, EVERY_MS, on_timer, repair);
}

bool log_repair_on_peer_message(struct log_repair *repair, uint32_t slot,
                                const struct message *message)
{
    struct raft_status status;
    if (message->type != MESSAGE_GIVE && message->type != MESSAGE_GIVEN)
        return false;
    raft_status(repair->raft, &status);
    if (memcmp(message->peer.cluster, status.cluster, CLUSTER_ID_SIZE) != 0 ||
        message->peer.history != status.head_history || message->peer.to != status.node)
        return true;
    if (message->type == MESSAGE_GIVE)
        on_give(repair, slot, &message->give);
    else if (repair->wanted != 0 && message->given.from == repair->wanted)
        on_given(repair, &message->given);
    return true;
}

bool log_repair_on_storage_message(struct log_repair *repair, const struct message *message)
{
    if (message->type == MESSAGE_MEND_AT)
        on_mend_at(repair, &message->mend_at);
    else if (message->type == MESSAGE_FETCHED && (message->fetched.ticket & TICKET_FLAG) != 0)
        send_page(repair, &message->fetched);
    else
        return false;
    return true;
}
