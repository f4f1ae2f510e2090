#include "consensus/retirement_link.h"

#include "common/file.h"
#include "common/log.h"
#include "common/text.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

static const char file_name[] = "identity/retired";
static const char role_name[] = "retired";

static enum err save(struct retirement_link *link)
{
    const struct retirement_record *record = &link->state.record;
    char path[PATH_MAX];
    if (memcmp(record, &link->saved, sizeof *record) == 0)
        return ERR_NONE;
    path_join(path, sizeof path, link->data, file_name);
    enum err err = file_replace(path, SPAN(record, sizeof *record), 0600, 0);
    if (err == ERR_NONE)
        link->saved = *record;
    else
        log_error("file_not_written", kv_text("path", path), kv_text("text", strerror(errno)));
    return err;
}

static bool is_member(const struct retirement_link *link, uint32_t slot, uint64_t incarnation)
{
    struct raft_peer_view peer = raft_peer(link->raft, slot);
    return peer.member && peer.incarnation == incarnation;
}

static void log_retired(const struct retirement_link *link, uint32_t slot)
{
    char successor[17];
    snprintf(successor, sizeof successor, "%016" PRIx64, link->state.record.successor);
    log_error("retired", kv_text("by", raft_peer(link->raft, slot).endpoint),
              kv_text("successor", successor),
              kv_text("advice", "that server has continued the cluster with force-new-cluster, so "
                                "this node accepts no writes; see `changeagent doctor`"));
}

/* Decides whether to accept a RETIRE message. The peer link has already checked the sender's public
 * key. A node that is not a member (ROLE_OUTSIDE) postpones the decision, because it may be joining
 * the new cluster, whose log begins with the entries of the old cluster. */
static enum retirement_verdict judge(struct retirement_link *link, uint32_t slot,
                                     const struct raft_status *status,
                                     const struct message *message)
{
    const struct message_retire *retire = &message->retire;
    if (status->role == ROLE_LOADING)
        return RETIREMENT_UNDECIDED;
    if (!status->has_cluster || status->history != retire->history ||
        memcmp(status->cluster, message->peer.cluster, CLUSTER_ID_SIZE) != 0)
        return RETIREMENT_DISMISSED;
    if (status->role == ROLE_OUTSIDE || !is_member(link, slot, retire->incarnation))
        return RETIREMENT_UNDECIDED;
    const struct retirement_notice notice = {retire->successor, retire->incarnation,
                                             link->claimed_ms[slot]};
    retirement_set_self(&link->state, status->history, status->incarnation);
    return retirement_on_notice(&link->state, &notice, link->peers->loop->now_ms);
}

/* Handles a RETIRE message. Replies only after the message has been dismissed, or has been accepted
 * and saved to disk. The sender repeats RETIRE until it gets a reply, so a failed save is
 * retried. */
static void on_retire(struct retirement_link *link, uint32_t slot, const struct message *message)
{
    struct raft_status status;
    bool was_retired = retirement_link_is_retired(link);
    raft_status(link->raft, &status);
    enum retirement_verdict verdict = judge(link, slot, &status, message);
    if (!was_retired && retirement_link_is_retired(link))
        log_retired(link, slot);
    if (verdict == RETIREMENT_UNDECIDED ||
        (verdict == RETIREMENT_ACCEPTED && save(link) != ERR_NONE))
        return;
    const struct message reply = {.type = MESSAGE_RETIRED,
                                  .retired.is_retired = verdict == RETIREMENT_ACCEPTED};
    (void)peer_link_reply(link->peers, link->peers->route, &reply);
}

static void on_claim(struct retirement_link *link, uint32_t slot, const struct message *message)
{
    uint64_t dismissed = link->state.record.dismissed[0];
    if (message->claim.history != link->state.record.history ||
        !is_member(link, slot, message->peer.from_incarnation))
        return;
    link->claimed_ms[slot] = link->peers->loop->now_ms;
    retirement_on_claim(&link->state, message->peer.from_incarnation, link->claimed_ms[slot]);
    if (dismissed == link->state.record.dismissed[0])
        return;
    log_warn("forced_copy_ignored", kv_text("of", raft_peer(link->raft, slot).endpoint));
    /* A failed save is ignored: after a restart, the member's CLAIM messages cause its RETIRE to be
     * dismissed again. */
    (void)!save(link);
}

void retirement_link_open(struct retirement_link *link, const struct raft *raft,
                          struct peer_link *peers, const char *data)
{
    char path[PATH_MAX], content[sizeof link->saved + 2];
    *link = (struct retirement_link){.raft = raft, .peers = peers, .data = data};
    path_join(path, sizeof path, data, file_name);
    if (file_read_start(path, content, sizeof content) == sizeof link->saved)
        memcpy(&link->saved, content, sizeof link->saved);
    link->state.record = link->saved;
}

/* The introductory messages MEET and MET are not blocked, so that the new cluster learns that it
 * must not add this node with its current data directory. */
bool retirement_link_blocks(const struct retirement_link *link, const struct message *message)
{
    return retirement_link_is_retired(link) && message->type != MESSAGE_MEET &&
           message->type != MESSAGE_MET;
}

bool retirement_link_on_message(struct retirement_link *link, uint32_t slot,
                                const struct message *message)
{
    if (message->type == MESSAGE_CLAIM)
        on_claim(link, slot, message);
    if (message->type == MESSAGE_RETIRE)
        on_retire(link, slot, message);
    return message->type == MESSAGE_RETIRE;
}

void retirement_link_on_status(struct retirement_link *link, struct raft_status *status)
{
    if (status->role == ROLE_LOADING)
        return;
    retirement_set_self(&link->state, status->history, status->incarnation);
    if (!retirement_link_is_retired(link))
        return;
    status->role_name = role_name;
    status->leader = 0;
    snprintf(status->waits_for, sizeof status->waits_for,
             "an operator: force-new-cluster has replaced this history with %016" PRIx64,
             link->state.record.successor);
}

enum err retirement_link_reinstate(struct retirement_link *link)
{
    const struct retirement before = link->state;
    if (!retirement_link_is_retired(link))
        return ERR_NONE;
    retirement_reinstate(&link->state);
    enum err err = save(link);
    if (err == ERR_NONE)
        log_info("reinstated");
    else
        link->state = before;
    return err;
}
