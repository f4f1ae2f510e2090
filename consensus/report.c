#include "consensus/report.h"

#include "common/text.h"
#include "protocol/log/cursor.h"
#include "protocol/wire.h"

void report_leader(const struct raft_status *status, char cluster[REPORT_CLUSTER_SIZE],
                   struct message *out)
{
    *out = (struct message){.type = MESSAGE_LEADER_IS};
    struct message_leader_is *is = &out->leader_is;
    cluster[0] = '\0';
    if (status->has_cluster)
        hex_encode(status->cluster, CLUSTER_ID_SIZE, cluster);
    is->epoch = status->epoch;
    is->term = status->term;
    is->leader = status->leader;
    is->node = status->node;
    is->role = SPAN_TEXT(status->role_name);
    is->commit_index = status->commit_index;
    is->leader_commit = status->leader_commit;
    is->last_index = status->stored_index;
    is->cluster = SPAN_TEXT(cluster);
    is->waits_for = SPAN_TEXT(status->waits_for);
    is->drained = status->drained;
    is->disk = status->disk;
    is->history = status->history;
    is->log_now = status->log_now;
    is->clock_now = status->clock_now;
    is->contact_ms = status->contact_ms;
}

bool report_differs(const struct raft_status *a, const struct raft_status *b)
{
    return a->epoch != b->epoch || a->role != b->role || a->role_name != b->role_name ||
           a->term != b->term || a->leader != b->leader || a->has_cluster != b->has_cluster ||
           a->history != b->history || a->drained != b->drained || a->disk != b->disk ||
           (a->clock_now == 0) != (b->clock_now == 0) || strcmp(a->waits_for, b->waits_for) != 0;
}

void report_counters(const struct raft *raft, const struct peer_link *peers, uint32_t former_count,
                     struct span more, struct bytes *out)
{
    struct wire_value map;
    bool has_more = wire_next(&more, &map) && map.kind == WIRE_MAP;
    struct raft_status status;
    raft_status(raft, &status);
    const struct raft_counters *c = &status.counters;
    const struct wire_counter counters[] = {
        {"catchups", c->catchups},
        {"catchup_taken", status.catchup_received},
        {"catchup_size", status.catchup_size},
        {"leader_commit", status.leader_commit},
        {"last_term", status.last_term},
        {"incoming_taken", status.incoming_received},
        {"incoming_size", status.incoming_size},
        {"log_ahead_ms", status.log_ahead_ms},
        {"slices_sent", c->slices_sent},
        {"slice_bytes", c->slice_bytes},
        {"elections", c->elections},
        {"terms_led", c->terms_led},
        {"appends_sent", c->appends_sent},
        {"append_bytes", c->append_bytes},
        {"heartbeats", c->heartbeats},
        {"stores", c->stores},
        {"store_bytes", c->store_bytes},
        {"proposals", c->proposals},
        {"refused", c->refused},
        {"forwarded", c->forwarded},
        {"fetches", c->fetches},
        {"commits_delayed", c->commits_delayed},
        {"wrong_cluster", c->wrong_cluster},
        {"wrong_receiver", c->wrong_receiver},
        {"transfers", c->transfers},
        {"reads", c->reads},
        {"read_rounds", c->read_rounds},
        {"cuts", c->cuts},
        {"peer_received", peers->received},
        {"peer_sent", peers->sent},
        {"peer_dropped", peers->dropped},
        {"peer_refused", peers->refused},
        {"former_members", former_count},
    };
    wire_pack_map(out, COUNT_OF(counters) + (has_more ? (uint32_t)map.number : 0));
    for (uint32_t i = 0; i < COUNT_OF(counters); i++)
        wire_pack_counter(out, counters[i].name, counters[i].value);
    if (has_more)
        bytes_append_span(out, more);
}
