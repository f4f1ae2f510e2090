#include "consensus/raft/member_status.h"

#include "common/keys.h"
#include "protocol/wire.h"

#include <stdio.h>

static const struct peer *peer_of(const struct raft *raft, const struct member *member)
{
    int slot = peers_find(&raft->peers, member->key);
    return slot >= 0 && peers_is_active(&raft->peers.at[slot]) ? &raft->peers.at[slot] : NULL;
}

static uint32_t percent_of(const struct raft *raft, const struct peer *peer)
{
    uint64_t last = raft->log.last;
    return last == 0 ? 100 : (uint32_t)(peer->match * 100 / last);
}

/* Where the member is between its present role and its target. */
static const char *state_of(const struct member *member, const struct peer *peer)
{
    if (!member_is_active(member))
        return "removed";
    if (peer != NULL && peer->has_lost_data)
        return "lost data";
    if (member->now == MEMBER_LEARNER)
        return member->next == MEMBER_VOTER ? "joining"
               : peer && peer->caught_up    ? "ready"
                                            : "syncing";
    if (member->now == member->target)
        return member_role_name(member->now);
    return member->next == member->target ? "leaving" : "to leave";
}

static void pack_text(struct bytes *out, const char *name, const char *text)
{
    wire_pack_text(out, SPAN_TEXT(name));
    wire_pack_text(out, SPAN_TEXT(text));
}

static void pack_erasure(const struct raft *raft, uint64_t erased_ts, struct bytes *out)
{
    wire_pack_counter(out, "erased_ts", erased_ts);
    wire_pack_text(out, SPAN_TEXT("erasing"));
    wire_pack_bool(out, erased_ts < raft->erasure_ts);
}

static void pack_member(const struct raft *raft, const struct member *member, struct bytes *out)
{
    char node[NODE_ID_TEXT_SIZE], key[KEY_TEXT_SIZE];
    bool self = memcmp(member->key, raft->key, RAFT_KEY_SIZE) == 0,
         leads = raft->leader == RAFT_SELF;
    const struct peer *peer = self || !leads ? NULL : peer_of(raft, member);
    uint64_t leader = leads                           ? raft->node
                      : raft->leader < RAFT_PEERS_MAX ? raft->peers.at[raft->leader].node
                                                      : 0;
    node_id_print(member->node, node);
    keys_print(member->key, key);
    bool shows_erasure = leads && raft->erasure_ts != 0 && member_is_active(member);
    wire_pack_map(out, (peer ? 14 : self && leads ? 12 : 11) + (shows_erasure ? 2 : 0));
    pack_text(out, "node", node);
    pack_text(out, "name", member->name);
    pack_text(out, "peer", member->endpoint);
    pack_text(out, "api", member->api);
    pack_text(out, "key", key);
    pack_text(out, "role", member_role_name(member->now));
    pack_text(out, "wish", member_role_name(member->target));
    pack_text(out, "state", state_of(member, peer));
    wire_pack_counter(out, "incarnation", member->incarnation);
    wire_pack_counter(out, "changed", member->changed);
    wire_pack_text(out, SPAN_TEXT("leader"));
    wire_pack_bool(out, member->node == leader && member_is_active(member));
    if (shows_erasure)
        pack_erasure(raft, self ? raft->erased_ts : peer ? peer->erased_ts : 0, out);
    if (self && leads)
        wire_pack_counter(out, "match", raft->stored);
    if (peer == NULL)
        return;
    wire_pack_counter(out, "match", peer->match);
    wire_pack_counter(out, "percent", percent_of(raft, peer));
    wire_pack_counter(out, "silent_ms", raft->now_ms - peer->heard_ms);
}

void member_status_pack(const struct raft *raft, struct bytes *out)
{
    const struct members *members = core_members(raft);
    wire_pack_array(out, members->count);
    for (uint32_t i = 0; i < members->count; i++)
        pack_member(raft, &members->at[i], out);
}

static const char *print_place(const struct member *member, char text[MEMBERS_ENDPOINT_MAX + 32])
{
    char node[NODE_ID_TEXT_SIZE];
    node_id_print(member->node, node);
    snprintf(text, MEMBERS_ENDPOINT_MAX + 32, "%s at %s", node, member->endpoint);
    return text;
}

const char *member_status_waits_for(struct raft *raft)
{
    const struct members *members = core_members(raft);
    char place[MEMBERS_ENDPOINT_MAX + 32];
    if (raft->commit < core_config_index(raft))
        return core_print(raft, "for a majority to store the configuration");
    if (members->joint)
        return core_print(raft, "for a majority of the voters before and after the change");
    if (raft->transfer.running)
        return core_print(raft, "for another node to lead");
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->at[i];
        const struct peer *peer = peer_of(raft, member);
        if (member->now != MEMBER_LEARNER || peer == NULL || peer->caught_up)
            continue;
        bool silent = !peers_was_heard(peer, raft->now_ms, raft->election_max_ms);
        return core_print(raft, "for %s to %s (%u %% of the log)", print_place(member, place),
                          silent ? "answer, then to catch up" : "catch up", percent_of(raft, peer));
    }
    for (uint32_t i = 0; i < members->count; i++)
        if (members->at[i].target != members->at[i].now)
            return core_print(raft, "for a majority of the voters after the change to answer");
    return "";
}
