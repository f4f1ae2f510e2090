#include "consensus/raft/bootstrap.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/election.h"
#include "protocol/tables/settings.h"

#include <assert.h>
#include <stdio.h>

static uint32_t listed_count(const struct raft *raft)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < raft->peers.count; i++)
        count += raft->peers.at[i].listed;
    return count;
}

static bool is_lowest(const struct raft *raft)
{
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].listed && memcmp(raft->peers.at[i].key, raft->key, RAFT_KEY_SIZE) < 0)
            return false;
    return true;
}

/* Members are in key order: the first one creates the cluster. */
static bool is_initiator(const struct raft *raft)
{
    return raft->has_note && memcmp(raft->note.at[0].key, raft->key, RAFT_KEY_SIZE) == 0;
}

static bool all_are_new(const struct raft *raft)
{
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (peer->listed && (!peer->met || peer->met_noted || peer->met_founded))
            return false;
    }
    return true;
}

static bool all_have_noted(const struct raft *raft)
{
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].member >= 0 && !raft->peers.at[i].noted)
            return false;
    return true;
}

static void create_note(struct raft *raft)
{
    struct members note = {.history = raft->random_history};
    memcpy(note.cluster, raft->random_cluster, CLUSTER_ID_SIZE);
    struct member self = {.node = raft->node, .incarnation = raft->incarnation};
    memcpy(self.key, raft->key, RAFT_KEY_SIZE);
    members_copy_endpoint(self.endpoint, raft->endpoint, strlen(raft->endpoint));
    members_add(&note, &self);
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        struct member member = {.node = peer->met_node, .incarnation = peer->met_incarnation};
        if (!peer->listed)
            continue;
        memcpy(member.key, peer->key, RAFT_KEY_SIZE);
        members_copy_endpoint(member.endpoint, peer->endpoint, strlen(peer->endpoint));
        members_add(&note, &member);
    }
    raft->note = note;
    raft->has_note = raft->note_is_new = true;
    raft->ballot_dirty = true;
    active_config_refresh(raft);
}

static void try_create_note(struct raft *raft)
{
    assert(raft->role == ROLE_BOOTSTRAP);
    if (raft->has_note || raft->incarnation == 0 || raft->joins)
        return;
    if (listed_count(raft) == raft->expect && is_lowest(raft) && all_are_new(raft))
        create_note(raft);
}

static void contact_others(struct raft *raft)
{
    if (raft->now_ms < raft->meet_due_ms || !core_ballot_is_durable(raft))
        return;
    raft->meet_due_ms = raft->now_ms + RAFT_RETRY_MS;
    if (raft->has_note && !is_initiator(raft))
        return;
    if (raft->has_note) {
        bytes_clear(&raft->note_sent);
        members_encode(&raft->note, &raft->note_sent);
    }
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (raft->has_note && peer->member >= 0 && !peer->noted)
            core_send(raft, i, MESSAGE_NOTE)->note.note = bytes_span(&raft->note_sent);
        if (!raft->has_note && peer->listed)
            core_reply(raft, i, 0, 0, MESSAGE_MEET);
    }
}

bool bootstrap_may_campaign(const struct raft *raft)
{
    return is_initiator(raft) && all_have_noted(raft);
}

void bootstrap_begin(struct raft *raft)
{
    try_create_note(raft);
}

void bootstrap_on_tick(struct raft *raft, const struct raft_input *in)
{
    try_create_note(raft);
    contact_others(raft);
    if (bootstrap_may_campaign(raft) && raft->now_ms >= raft->election_due_ms)
        election_pre_vote(raft);
}

void bootstrap_on_meet(struct raft *raft, const struct raft_input *in)
{
    const struct peer_head *head = &in->message->peer;
    struct message *message =
        core_reply(raft, in->slot, head->from, head->from_incarnation, MESSAGE_MET);
    message->met.noted = core_members(raft)->count > 0;
    message->met.founded = raft->config_count > 0;
    message->met.history = core_members(raft)->history;
    message->met.feature_level = SETTINGS_FEATURE_LEVEL;
}

void bootstrap_on_met(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    struct peer *peer = &raft->peers.at[in->slot];
    if (raft->has_note || message->peer.from == 0)
        return;
    if (in->reached_at != NULL) /* the note names the endpoint that answers */
        peers_add(&raft->peers, peer->key, in->reached_at);
    peer->met = true;
    peer->met_node = message->peer.from;
    peer->met_incarnation = message->peer.from_incarnation;
    peer->met_noted = message->met.noted;
    peer->met_founded = message->met.founded;
    peer->met_feature_level = message->met.feature_level;
    memcpy(peer->met_cluster, message->peer.cluster, CLUSTER_ID_SIZE);
    if (message->met.founded) {
        raft->role = ROLE_OUTSIDE;
        raft->outside_reason = "the cluster was already bootstrapped without this directory, which "
                               "is new or was wiped";
        memcpy(raft->outside_cluster, message->peer.cluster, CLUSTER_ID_SIZE);
        core_warn(raft, "this node is not a voter: %s", raft->outside_reason);
        return;
    }
    try_create_note(raft);
}

/* The note names exactly this directory, and every server that this node has been told of. */
static bool note_is_acceptable(const struct raft *raft, const struct members *note, uint32_t slot)
{
    int own = members_find(note, raft->key);
    if (own < 0 || note->at[own].node != raft->node ||
        note->at[own].incarnation != raft->incarnation || note->count != raft->expect)
        return false;
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].listed && members_find(note, raft->peers.at[i].key) < 0)
            return false;
    return memcmp(note->at[0].key, raft->peers.at[slot].key, RAFT_KEY_SIZE) == 0;
}

static void queue_noted(struct raft *raft, const struct raft_input *in)
{
    const struct peer_head *head = &in->message->peer;
    raft->noted.pending = true;
    raft->noted.slot = in->slot;
    raft->noted.to = head->from;
    raft->noted.to_incarnation = head->from_incarnation;
}

void bootstrap_on_note(struct raft *raft, const struct raft_input *in)
{
    struct members note;
    struct peer *peer = &raft->peers.at[in->slot];
    bool acceptable = members_decode(in->message->note.note, &note) == ERR_NONE &&
                      (raft->has_note ? members_same(&note, &raft->note)
                                      : note_is_acceptable(raft, &note, in->slot));
    if (!acceptable) {
        if (!peer->warned)
            core_warn(raft,
                      "the bootstrap by the peer at %s was rejected: it lists other voters, or "
                      "another data directory of this node",
                      peer->endpoint);
        peer->warned = true;
        return;
    }
    if (!raft->has_note) {
        raft->note = note;
        raft->has_note = true;
        raft->ballot_dirty = true;
        active_config_refresh(raft);
    }
    queue_noted(raft, in);
}

void bootstrap_repeat_note(struct raft *raft, const struct raft_input *in)
{
    struct members note;
    if (raft->has_note && members_decode(in->message->note.note, &note) == ERR_NONE &&
        members_same(&note, &raft->note))
        queue_noted(raft, in);
}

void bootstrap_on_noted(struct raft *raft, const struct raft_input *in)
{
    if (!is_initiator(raft) || !core_is_member(raft, in->slot, &in->message->peer))
        return;
    raft->peers.at[in->slot].noted = true;
    if (bootstrap_may_campaign(raft))
        election_pre_vote(raft);
}

void bootstrap_on_hint(struct raft *raft, const struct raft_input *in)
{
    const struct raft_voter *voter = in->voter;
    if (memcmp(voter->key, raft->key, RAFT_KEY_SIZE) == 0)
        return;
    int slot = peers_find(&raft->peers, voter->key);
    if (slot >= 0 && raft->config_count > 0 && raft->peers.at[slot].member >= 0) {
        /* A member is where the configuration says; the hint is for when it is not there. */
        peers_add_hint(&raft->peers.at[slot], voter->endpoint);
        return;
    }
    /* What is named again may have been tried already: the connection stays where it is. */
    if (slot < 0 || !peers_has_hint(&raft->peers.at[slot], voter->endpoint))
        slot = core_slot(raft, voter->key, voter->endpoint);
    if (slot < 0) {
        core_warn(raft, "too many servers are known: the one at %s is not connected",
                  voter->endpoint);
        return;
    }
    peers_add_hint(&raft->peers.at[slot], voter->endpoint);
    bool full = listed_count(raft) >= RAFT_VOTERS_MAX;
    if (!raft->has_note && raft->config_count == 0 && !full)
        raft->peers.at[slot].listed = true;
}

void bootstrap_on_ballot_durable(struct raft *raft)
{
    if (raft->noted.pending) {
        raft->noted.pending = false;
        core_reply(raft, raft->noted.slot, raft->noted.to, raft->noted.to_incarnation,
                   MESSAGE_NOTED);
    }
    if (raft->role != ROLE_BOOTSTRAP || !raft->note_is_new)
        return;
    raft->note_is_new = false;
    raft->meet_due_ms = raft->now_ms; /* the note is durable here: send it to the others */
    contact_others(raft);
    if (bootstrap_may_campaign(raft))
        election_pre_vote(raft);
}

static const char *name_of(const struct peer *peer, char text[2 * RAFT_KEY_SIZE])
{
    if (peer->endpoint[0])
        return peer->endpoint;
    snprintf(text, 2 * RAFT_KEY_SIZE, "key %02x%02x%02x%02x…", peer->key[0], peer->key[1],
             peer->key[2], peer->key[3]);
    return text;
}

static const char *reason_of(const struct raft *raft, const struct peer *peer)
{
    if (raft->has_note)
        return is_initiator(raft) && peer->member >= 0 && !peer->noted
                   ? "has not stored the initial configuration yet"
                   : NULL;
    if (!peer->listed)
        return NULL;
    if (!peer->met)
        return "has not replied yet";
    if (peer->met_noted)
        return "has stored an initial configuration without this directory; it must be reset";
    return NULL;
}

void bootstrap_waits_for(const struct raft *raft, char *text, size_t size)
{
    char key[2 * RAFT_KEY_SIZE];
    uint32_t listed = listed_count(raft);
    size_t used = 0;
    text[0] = 0;
    if (!raft->has_note && listed < raft->expect)
        used += (size_t)snprintf(
            text, size, "a new cluster with %u voters, not all of which have been found yet",
            raft->expect);
    else if (!raft->has_note && listed > raft->expect)
        used += (size_t)snprintf(text, size, "a new cluster with %u voters, but %u are listed",
                                 raft->expect, listed);
    for (uint32_t i = 0; i < raft->peers.count && used < size; i++) {
        const struct peer *peer = &raft->peers.at[i];
        const char *reason = reason_of(raft, peer);
        if (reason)
            used += (size_t)snprintf(text + used, size - used, "%s%s %s", used ? "; " : "",
                                     name_of(peer, key), reason);
    }
    if (used > 0)
        return;
    if (raft->has_note && !is_initiator(raft))
        snprintf(text, size, "the initial member at %s to write the first log entry",
                 raft->note.at[0].endpoint);
    else if (raft->has_note)
        snprintf(text, size, "a quorum to vote for the first leader");
    else
        snprintf(text, size, "the initial configuration from the voter with the lowest key");
}
