/* erasures.c - orders to erase the history, their trims, and the progress of each node.
 *
 * The entry, the trim and the reports to the leader are real. The work on files is a model. */
#include "protocol/log/entry.h"
#include "tests/sim/world.h"

enum { ORDER_ONE_IN = 500, FINISH_ONE_IN = 40, QUIET_STEP_MS = 100, QUIET_STEPS = 3000 };

static const struct apply_mark *mark_of(const struct world *world, uint32_t at)
{
    return &world->nodes[at].store.apply_thread.apply.at;
}

/* As storage/erasure_service.c, which also drops the snapshots. */
static void finish(struct world *world, uint32_t at)
{
    struct node *node = &world->nodes[at];
    const struct apply_mark *mark = mark_of(world, at);
    if (!node->store.up || node->store.takes.installing ||
        mark->erasure.ts <= node->disk.erased_ts || mark->keep_index <= mark->erasure.index ||
        mark->first_id <= mark->erasure.last_id)
        return;
    node->disk.applied = node->store.applied;
    node->disk.first = max_u64(node->disk.first, mark->keep_index);
    node->disk.erased_ts = mark->erasure.ts;
    node->erased_ts_max = max_u64(node->erased_ts_max, mark->erasure.ts);
    node->store.lends = 0;
    node->store.takes = (struct taking){0};
    world->erasures[ERASURE_FINISHED]++;
    disk_tell_applied(world, at);
}

/* Returns the newest erasure that the leader knows a node to have finished. */
static uint64_t reported_ts(const struct world *world, uint32_t leader, uint32_t at)
{
    const struct raft *raft = world->nodes[leader].raft;
    if (at == leader)
        return raft->erased_ts;
    int slot = peers_find(&raft->peers, world->nodes[at].key);
    return slot < 0 ? 0 : raft->peers.at[slot].erased_ts;
}

static bool have_all_reported(const struct world *world)
{
    int leader = world_leader(world);
    if (leader < 0)
        return false;
    for (uint32_t at = 0; at < world->count; at++)
        if (!world->nodes[at].disk.wiped &&
            reported_ts(world, (uint32_t)leader, at) != world->erasure_ts)
            return false;
    return true;
}

/* The node may be behind, so the boundary that it names may have been moved or used. */
static void order(struct world *world, uint32_t at)
{
    const struct apply_mark *mark = mark_of(world, at);
    struct erasure_order order = {0};
    SCOPED(bytes) body = {0};
    if (mark->settings.feature_level >= SETTINGS_LEVEL_BOUNDARY && world_chance(world, 3) != 0)
        order = (struct erasure_order){true, world_chance(world, 4) != 0 ? mark->boundary.ts : 0};
    erasure_order_encode(order, &body);
    node_propose_entry(world, at, (struct entry){.kind = ENTRY_ERASE, .body = bytes_span(&body)});
}

void erasures_step(struct world *world)
{
    uint32_t at = (uint32_t)world_chance(world, world->count);
    bool api_accepts = mark_of(world, at)->settings.feature_level >= erasure_table.feature_level;
    if (api_accepts && world_chance(world, ORDER_ONE_IN) == 0)
        order(world, at);
    if (world_chance(world, FINISH_ONE_IN) == 0)
        finish(world, at);
    int leader = world_leader(world);
    if (leader >= 0 && reported_ts(world, (uint32_t)leader, at) > world->nodes[at].erased_ts_max)
        world_violated(world, "the leader reports an erasure that node %u has not finished", at);
}

void erasures_on_applied(struct world *world, uint32_t at)
{
    const struct apply_mark *mark = mark_of(world, at);
    if (mark->erasure.ts <= world->erasure_ts)
        return;
    world->erasures[ERASURE_ORDERED]++;
    world->erasures[ERASURE_TO_BOUNDARY] += mark->erasure.index < mark->index;
    world->erasures[ERASURE_OVERLAPPED] += world->nodes[at].erased_ts_max < world->erasure_ts;
    world->erasure_ts = mark->erasure.ts;
}

bool erasures_plan_cut(struct world *world, uint32_t at, const struct message_may_cut *request,
                       struct retention_cut *cut)
{
    const struct apply_mark *mark = mark_of(world, at);
    struct retention_facts facts = {.first_id = mark->first_id, .keep_index = mark->keep_index};
    uint64_t ts = max_u64(request->ts, request->log_ts);
    if (!retention_compute_erasure(&facts, &mark->erasure, ts, cut))
        return false;
    world->erasures[ERASURE_TRIMMED]++;
    world->erasures[ERASURE_OVERTOOK] +=
        min_u64(request->live_index, request->down_index) < mark->erasure.index;
    return true;
}

void erasures_finish_all(struct world *world)
{
    for (int i = 0; i < QUIET_STEPS && world->violations == 0 && !have_all_reported(world); i++) {
        finish(world, (uint32_t)world_chance(world, world->count));
        world_run(world, QUIET_STEP_MS);
    }
    if (world->violations == 0 && !have_all_reported(world))
        world_violated(world, "liveness: an erasure does not finish on every member");
}
