#include "consensus/clone_check.h"

#include "common/clock.h"
#include "common/keys.h"
#include "common/log.h"
#include "common/text.h"
#include "protocol/log/cursor.h"

#include <stdio.h>

enum { EVERY_TICKS = 3, ANSWER_MS = 3000 };

static void fill_head(const struct clone_check *check, struct message *message, uint64_t to)
{
    struct raft_status status;
    raft_status(check->raft, &status);
    struct peer_head *head = &message->peer;
    memcpy(head->cluster, status.cluster, CLUSTER_ID_SIZE);
    head->history = status.head_history;
    head->from = status.node;
    head->from_incarnation = status.incarnation;
    head->to = to;
    head->term = status.term;
}

static void send_claim(struct clone_check *check, uint32_t slot, uint64_t nonce)
{
    struct message message = {.type = MESSAGE_CLAIM};
    struct raft_status status;
    raft_status(check->raft, &status);
    fill_head(check, &message, 0);
    message.claim.life = check->life;
    message.claim.endpoint = SPAN_TEXT(check->endpoint);
    message.claim.nonce = nonce;
    message.claim.history = status.history;
    peer_link_send(check->link, slot, &message);
}

void clone_check_open(struct clone_check *check, const struct raft *raft, struct peer_link *link,
                      struct service_base *base, const char *endpoint)
{
    *check = (struct clone_check){
        .raft = raft, .link = link, .loop = &base->loop, .life = base->life, .endpoint = endpoint};
}

/* ---- who holds what -------------------------------------------------------------------------- */

/* The entry of a node id; if there is none, the one that was unused for longest becomes it. */
static struct clone_check_entry *entry_of(struct clone_check *check, uint64_t node)
{
    struct clone_check_entry *oldest = &check->at[0];
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        struct clone_check_entry *entry = &check->at[i];
        if (entry->node == node)
            return entry;
        if (entry->used_ms < oldest->used_ms)
            oldest = entry;
    }
    *oldest = (struct clone_check_entry){.node = node};
    return oldest;
}

static struct claim claim_of(const struct clone_check *check, uint32_t slot,
                             const struct message_claim *message)
{
    struct claim claim = {.life = message->life, .slot = slot, .route = check->link->route};
    members_copy_endpoint(claim.endpoint, (const char *)message->endpoint.data,
                          message->endpoint.size);
    return claim;
}

/* False: the connection is gone, and with it the sender of the claim. */
static bool reply(struct clone_check *check, const struct claim *to, uint64_t node, uint64_t nonce,
                  const struct claim *kept)
{
    struct message message = {.type = MESSAGE_CLAIMED};
    fill_head(check, &message, node);
    message.claimed.life = to->life;
    message.claimed.nonce = nonce;
    if (kept != NULL) {
        message.claimed.error = SPAN_TEXT(err_name(ERR_CLONE));
        message.claimed.other = SPAN_TEXT(kept->endpoint);
    }
    return peer_link_reply(check->link, to->route, &message);
}

static void promote_rival(struct clone_check_entry *entry)
{
    entry->holder = entry->rival;
    entry->rival = (struct claim){0};
    entry->nonce = 0;
}

static void challenge_both(struct clone_check *check, struct clone_check_entry *entry)
{
    entry->nonce = random_u64() | 1;
    entry->asked_ms = check->loop->now_ms;
    entry->holder.answered = entry->rival.answered = false;
    bool holder_is_there = reply(check, &entry->holder, entry->node, entry->nonce, NULL);
    bool rival_is_there = reply(check, &entry->rival, entry->node, entry->nonce, NULL);
    if (!holder_is_there)
        promote_rival(entry);
    else if (!rival_is_there)
        entry->rival = (struct claim){0};
}

/* The configuration has this endpoint for the member. */
static bool is_at_configured_endpoint(const struct clone_check *check, const struct claim *claim)
{
    const char *home = raft_peer(check->raft, claim->slot).endpoint;
    return strcmp(home, claim->endpoint) == 0;
}

static void refuse_one(struct clone_check *check, struct clone_check_entry *entry)
{
    bool rival_kept = is_at_configured_endpoint(check, &entry->rival) &&
                      !is_at_configured_endpoint(check, &entry->holder);
    struct claim kept = rival_kept ? entry->rival : entry->holder;
    struct claim refused = rival_kept ? entry->holder : entry->rival;
    char node[NODE_ID_TEXT_SIZE];
    node_id_print(entry->node, node);
    log_error("clone_found", kv_err(ERR_CLONE), kv_text("node", node),
              kv_text("stays", kept.endpoint), kv_text("refused", refused.endpoint),
              kv_text("advice", "the directory of the rejected server is a copy: remove its "
                                "identity and its data, and let it join as a new node"));
    (void)!reply(check, &refused, entry->node, 0, &kept);
    entry->rival = refused; /* it is challenged again if it did not get this */
    entry->holder = kept;
    entry->nonce = 0;
}

static void on_reply(struct clone_check *check, struct clone_check_entry *entry, uint64_t life,
                     uint64_t nonce)
{
    if (entry->nonce == 0 || nonce != entry->nonce)
        return;
    if (life == entry->holder.life)
        entry->holder.answered = true;
    if (life == entry->rival.life)
        entry->rival.answered = true;
    if (entry->holder.answered && entry->rival.answered)
        refuse_one(check, entry);
}

/* A server that does not reply is paused or dead. If it comes back, it is the rival. */
static void check_timeout(struct clone_check *check, struct clone_check_entry *entry)
{
    bool timed_out = entry->nonce != 0 && check->loop->now_ms >= entry->asked_ms + ANSWER_MS;
    if (timed_out && entry->rival.answered && !entry->holder.answered)
        promote_rival(entry);
    else if (timed_out)
        entry->nonce = 0;
}

/* Logged once for each slot: it stays wrong until an operator acts. */
static void log_foreign_cluster(struct clone_check *check, uint32_t slot,
                                const struct raft_status *status, const struct message *message)
{
    char ours[2 * CLUSTER_ID_SIZE + 1], theirs[2 * CLUSTER_ID_SIZE + 1];
    if ((check->foreign_reported >> slot & 1) != 0)
        return;
    check->foreign_reported |= 1u << slot;
    hex_encode(status->cluster, CLUSTER_ID_SIZE, ours);
    hex_encode(message->peer.cluster, CLUSTER_ID_SIZE, theirs);
    log_error("foreign_cluster", kv_err(ERR_CLUSTER), kv_text("here", check->endpoint),
              kv_text("cluster", ours), kv_span("other", message->claim.endpoint),
              kv_text("others_cluster", theirs),
              kv_text("advice", "one of them lists the other by mistake: correct `member` or the "
                                "hints there. To move a server to the other cluster, clear its "
                                "data directory"));
}

/* The same cluster, but another history: one of the two logs was restored, or continued by
 * force. */
static void log_foreign_history(struct clone_check *check, uint32_t slot,
                                const struct raft_status *status, const struct message *message)
{
    char ours[17], theirs[17];
    if ((check->foreign_reported >> slot & 1) != 0)
        return;
    check->foreign_reported |= 1u << slot;
    snprintf(ours, sizeof ours, "%016llx", (unsigned long long)status->history);
    snprintf(theirs, sizeof theirs, "%016llx", (unsigned long long)message->claim.history);
    log_error("foreign_history", kv_err(ERR_HISTORY), kv_text("here", check->endpoint),
              kv_text("history", ours), kv_span("other", message->claim.endpoint),
              kv_text("others_history", theirs),
              kv_text("advice", "one of the two was restored, or ran force-new-cluster. Decide "
                                "which one to keep. Stop the other one, move its data aside, and "
                                "start it without --restore; without credentials, add --join"));
}

/* One of the two is getting the log from its start, and may not know its history yet. */
static bool may_adopt_history(const struct clone_check *check, uint32_t slot,
                              const struct message *message)
{
    struct raft_peer_view peer = raft_peer(check->raft, slot);
    struct raft_status status;
    raft_status(check->raft, &status);
    bool member = peer.member && peer.incarnation == message->peer.from_incarnation;
    return member || status.role == ROLE_OUTSIDE;
}

static bool is_foreign(struct clone_check *check, uint32_t slot, const struct message *message)
{
    struct raft_status status;
    const uint8_t *theirs = message->peer.cluster;
    raft_status(check->raft, &status);
    if (!status.has_cluster || span_is_zero(SPAN(theirs, CLUSTER_ID_SIZE)))
        return false;
    bool same = memcmp(theirs, status.cluster, CLUSTER_ID_SIZE) == 0;
    if (same &&
        (message->peer.history == status.head_history || may_adopt_history(check, slot, message)))
        return false;
    if (same)
        log_foreign_history(check, slot, &status, message);
    else
        log_foreign_cluster(check, slot, &status, message);
    return true;
}

static void on_claim(struct clone_check *check, uint32_t slot, const struct message *message)
{
    uint64_t life = message->claim.life;
    struct clone_check_entry *entry = entry_of(check, message->peer.from);
    struct claim claim = claim_of(check, slot, &message->claim);
    entry->used_ms = check->loop->now_ms;
    if (entry->holder.life == 0 || entry->holder.life == life) {
        claim.answered = entry->holder.answered;
        entry->holder = claim;
    } else {
        claim.answered = entry->rival.life == life && entry->rival.answered;
        entry->rival = claim;
    }
    check_timeout(check, entry);
    if (message->claim.nonce != 0)
        on_reply(check, entry, life, message->claim.nonce);
    else if (entry->rival.life != 0 && entry->nonce == 0)
        challenge_both(check, entry);
}

bool clone_check_on_claim(struct clone_check *check, uint32_t slot, const struct message *message)
{
    if (message->type != MESSAGE_CLAIM)
        return false;
    bool valid = message->peer.from != 0 && message->claim.life != 0;
    if (valid && !is_foreign(check, slot, message))
        on_claim(check, slot, message);
    return true;
}

/* ---- the own id ------------------------------------------------------------------------------ */

void clone_check_tick(struct clone_check *check)
{
    struct raft_status status;
    raft_status(check->raft, &status);
    if (status.role == ROLE_LOADING || check->ticks++ % EVERY_TICKS != 0)
        return;
    for (uint32_t slot = 0; slot < raft_peer_count(check->raft); slot++)
        send_claim(check, slot, 0);
}

void clone_check_on_claimed(struct clone_check *check, uint32_t slot, const struct message *message)
{
    const struct message_claimed *claimed = &message->claimed;
    struct raft_status status;
    char node[NODE_ID_TEXT_SIZE];
    raft_status(check->raft, &status);
    if (message->type != MESSAGE_CLAIMED || message->peer.to != status.node ||
        claimed->life != check->life)
        return;
    if (claimed->nonce != 0)
        send_claim(check, slot, claimed->nonce);
    if (!span_is(claimed->error, err_name(ERR_CLONE)))
        return;
    node_id_print(status.node, node);
    log_error("clone", kv_err(ERR_CLONE), kv_text("node", node), kv_text("here", check->endpoint),
              kv_span("other", claimed->other),
              kv_text("told_by", raft_peer(check->raft, slot).endpoint),
              kv_text("advice", "another server is running with this node id. If this directory is "
                                "a copy, remove its identity and its data and let it join as a new "
                                "node; if the other one is the copy, stop that one first"));
    loop_stop(check->loop, EXIT_CONFIG);
}
