/* scenarios.c - three nodes without faults but the one that the scenario is about. */
#include "tests/sim/scenarios.h"

#include "protocol/log/conditions.h"
#include "protocol/log/ttl.h"
#include "tests/sim/world.h"

#include <stdio.h>

/* `pace`: of all timers of the core; 1 is the default. */
static void open_three(struct world *world, uint64_t seed, uint64_t pace, bool has_keys)
{
    *world = (struct world){.seed = seed,
                            .count = 3,
                            .delay_min = 1,
                            .delay_max = 5,
                            .disk_min = 1,
                            .disk_max = 10,
                            .key_percent = has_keys ? 100 : 0,
                            .key_ballast = CONDITIONS_PREFIX_KEYS_MAX - 2,
                            .older_level = SETTINGS_LEVEL_LARGE_PREFIXES - 1,
                            .older_nodes = has_keys ? 7 : 0, /* a majority would raise the level */
                            .upgrade_ms = 100000,
                            .tail_bytes = 1 << 20,
                            .tail_loaded = 100,
                            .heartbeat_ms = 100 * pace,
                            .election_min_ms = 500 * pace,
                            .election_max_ms = 1000 * pace};
    world_open(world);
    for (uint32_t i = 0; i < 3; i++)
        node_start(world, i);
}

/* A founding, a stop of all, and a start of two. */
static bool two_start(struct world *world, uint64_t *took_ms)
{
    world_run(world, world_chance(world, 200));
    for (uint32_t i = 0; i < 3; i++)
        node_crash(world, i);
    world_run(world, 1 + world_chance(world, 100));
    uint32_t dead = (uint32_t)world_chance(world, 3);
    uint64_t begin = world->now;
    for (uint32_t i = 0; i < 3; i++)
        if (i != dead)
            events_call(world, world_chance(world, 300), i, node_start);
    bool fine = world_run_to_leader(world, 10 * world->election_max_ms);
    *took_ms = world->now - begin;
    return fine;
}

static bool is_replaced(const struct world *world, int leader)
{
    int now = world_leader(world);
    return now >= 0 && now != leader;
}

/* R104: from the write that hangs to another leader no more than two election timeouts: one to
 * notice, one until somebody stands. Votes that split cost one more each, and a term. */
static bool disk_hangs(struct world *world, uint64_t *took_ms)
{
    world_run(world, world_chance(world, 1000));
    int leader = world_leader(world);
    uint64_t begin = world->now, term = world->nodes[leader].raft->term;
    world->nodes[leader].store.stalled_until = begin + 60000;
    node_propose(world, (uint32_t)leader, 1, 10);
    while (!is_replaced(world, leader) && world->now < begin + 10000)
        world_run(world, 1);
    *took_ms = world->now - begin;
    if (!is_replaced(world, leader))
        return false;
    uint64_t elections = world->nodes[world_leader(world)].raft->term - term;
    return *took_ms <= (1 + elections) * world->election_max_ms;
}

/* R126: while nobody writes and the leader stays, the log gets an empty entry an hour, for its time
 * to go on (cluster_clock.h), and no disk anything else. */
static bool nobody_writes(struct world *world, uint64_t *took_ms)
{
    const uint64_t hours = 30 * 24;
    const struct storage_link *storage = &world->nodes[0].disk;
    node_propose(world, 0, 10, 100);
    world_run(world, 2 * world->heartbeat_ms);
    uint64_t entries = storage->count, ballots = world->sent[MESSAGE_BALLOT];
    *took_ms = hours * 3600 * 1000;
    world_run(world, *took_ms);
    uint64_t bytes = 0, more = storage->count - entries;
    for (uint64_t i = entries + 1; i <= storage->count; i++)
        bytes += disk_record(storage, i).size;
    return more > 0 && more <= hours && bytes < KiB(100) && world->sent[MESSAGE_BALLOT] == ballots;
}

static void set_clocks(struct world *world, int64_t ahead_ns)
{
    for (uint32_t i = 0; i < world->count; i++)
        world->nodes[i].clock.wall_ns = ahead_ns;
}

/* Log time of an entry that is written now; 0: it is not committed in time. */
static uint64_t write_one(struct world *world)
{
    if (world_leader(world) < 0 && !world_run_to_leader(world, 10 * world->election_max_ms))
        return 0;
    uint32_t leader = (uint32_t)world_leader(world);
    const struct raft *raft = world->nodes[leader].raft;
    node_propose(world, leader, 1, 10);
    uint64_t index = raft->log.last, ts = raft->log.last_ts;
    for (int i = 0; i < 100 && raft->commit < index; i++)
        world_run(world, 10);
    return raft->commit >= index ? ts : 0;
}

/* All clocks are a day ahead and are set back. Log time goes on from where it is, also with another
 * leader and after a restart of all nodes. */
static bool clocks_are_set_back(struct world *world, uint64_t *took_ms)
{
    set_clocks(world, 86400000000000);
    world_run(world, 3 * world->heartbeat_ms); /* the leader hears of it */
    uint64_t first = write_one(world), begin = world->now;
    set_clocks(world, 0);
    world_run(world, world_chance(world, 30000));
    node_crash(world, (uint32_t)world_leader(world));
    world_run(world, world_chance(world, 30000));
    uint64_t before = write_one(world);
    for (uint32_t i = 0; i < world->count; i++)
        node_crash(world, i);
    for (uint32_t i = 0; i < world->count; i++)
        node_start(world, i);
    world_run(world, world_chance(world, 30000));
    uint64_t last = write_one(world);
    *took_ms = world->now - begin;
    uint64_t passed_ms = (last - first) / 1000000;
    return first < before && before < last && passed_ms <= *took_ms &&
           passed_ms + 1000 >= *took_ms / 100 * 95;
}

/* Records that come in each second do not make the cuts void that are under way. */
static bool checkpoints_come_each_second(struct world *world, uint64_t *took_ms)
{
    const struct apply *apply = &world->nodes[0].store.apply_thread.apply;
    uint64_t begin = world->now;
    world->cut_percent = 100;
    for (uint32_t i = 0; i < 300; i++) {
        for (uint32_t record = 0; record < 5; record++) {
            clients_put_within(world, (uint32_t)world_leader(world), 5000);
            checkpoints_step(world, (uint32_t)world_chance(world, world->count));
            world_run(world, 200);
        }
    }
    *took_ms = world->now - begin;
    uint64_t kept = apply->at.last_id + 1 - apply->at.first_id;
    return apply->tables.checkpoints.count > 0 && kept < apply->at.last_id / 5;
}

/* Writes a key with a TTL, and runs until the first node has applied it. */
static void write_key(struct world *world, uint64_t ttl_s)
{
    world_run(world, 200 + world_chance(world, 40000)); /* the feature level rises */
    clients_put_within(world, (uint32_t)world_leader(world), 5000);
    world_run(world, EXPIRY_STEP_MS * 4 / 5); /* the key comes late in the step of that put */
    key_puts_write(world, (uint32_t)world_leader(world), 0, ttl_s);
    for (int i = 0; i < 1000 && !key_checks_has_ttl(world); i++)
        world_run(world, 1);
}

/* Returns true if the key expires within a second after `due_ms`. */
static bool expires_after(struct world *world, uint64_t due_ms, uint64_t *took_ms)
{
    uint64_t begin = world->keys.applied_ms[0];
    while (key_checks_has_ttl(world) && world->violations == 0 && world->now < begin + 2 * due_ms)
        world_run(world, 50);
    *took_ms = world->now - begin;
    return world->keys.events[KEY_EXPIRED] == 1 && *took_ms >= due_ms && *took_ms <= due_ms + 1000;
}

static bool key_expires_in_time(struct world *world, uint64_t *took_ms)
{
    uint64_t ttl_s = 1 + world_chance(world, 2 * TTL_GUARANTEED_S);
    write_key(world, ttl_s);
    return expires_after(world, ttl_s * 1000 - 50, took_ms); /* its log time precedes the commit */
}

static bool key_outlives_a_jump(struct world *world, uint64_t *took_ms)
{
    write_key(world, 3600);
    set_clocks(world, 86400000000000);
    return expires_after(world, TTL_GUARANTEED_S * 1000, took_ms);
}

/* Storage finds the key due, but answers only when the node has lost and regained leadership. */
static bool key_outlives_a_late_answer(struct world *world, uint64_t *took_ms)
{
    write_key(world, 3);
    uint32_t leader = (uint32_t)world_leader(world), other = (leader + 1) % world->count;
    world_run(world, 2900);
    world->nodes[leader].store.state_busy_until = world->now + 2500;
    world_run(world, 1200);
    node_transfer(world, leader, (int)other);
    world_run(world, 500);
    node_transfer(world, other, (int)leader);
    return expires_after(world, 2900 + 1200 + 500 + 3000, took_ms);
}

/* The prefix b/ has room for two more keys, so it matters which deletions are forgotten. The
 * upgrade then lifts the limit. */
static bool prefix_is_at_its_limit(struct world *world, uint64_t *took_ms)
{
    uint64_t begin = world->now;
    world->cut_percent = 100;
    for (uint32_t i = 0; i < 300 && world->violations == 0; i++) {
        key_puts_step(world, (uint32_t)world_chance(world, world->count));
        for (uint32_t put = 0; put < 5; put++) /* they let the trims pass the deletions */
            clients_put_within(world, (uint32_t)world_leader(world), 5000);
        world_run(world, 500);
    }
    *took_ms = world->now - begin;
    return world->keys.over_limit > 0 && world->keys.large_prefixes > 0 &&
           world->keys.forgotten_id > 0;
}

static const struct scenario {
    const char *name;
    bool (*play)(struct world *world, uint64_t *took_ms);
    uint64_t pace, starts_max;
    bool has_keys;
} scenarios[] = {
    {"two of three up after the founding", two_start, 1, UINT64_MAX, false},
    {"another leader where the disk hangs", disk_hangs, 1, UINT64_MAX, false},
    {"nobody writes for 30 days", nobody_writes, 600, 1, false},
    {"log time goes on where the clocks are set back", clocks_are_set_back, 1, 200, false},
    {"the log is cut beside checkpoints of each second", checkpoints_come_each_second, 1, 10,
     false},
    {"a key expires within a second of its time", key_expires_in_time, 1, 10, true},
    {"a key lives for 30 s when all clocks jump ahead", key_outlives_a_jump, 1, 3, true},
    {"a late answer of storage expires no key in a new term", key_outlives_a_late_answer, 1, 3,
     true},
    {"nodes count the keys of a large prefix alike", prefix_is_at_its_limit, 1, 1, true},
};

static bool play(const struct scenario *scenario, uint64_t seed, uint64_t *slowest_ms)
{
    static struct world world;
    uint64_t took_ms = 0;
    open_three(&world, seed, scenario->pace, scenario->has_keys);
    bool fine = world_run_to_leader(&world, 10 * world.election_max_ms) &&
                scenario->play(&world, &took_ms) && world.violations == 0;
    if (took_ms > *slowest_ms)
        *slowest_ms = took_ms;
    if (!fine)
        printf("sim: %s: seed=%llu is not as it must be\n", scenario->name,
               (unsigned long long)seed);
    world_close(&world);
    return fine;
}

bool scenarios_run(uint64_t count)
{
    uint64_t violations = 0;
    for (size_t i = 0; i < COUNT_OF(scenarios); i++) {
        uint64_t slowest_ms = 0, before = violations;
        uint64_t starts = count < scenarios[i].starts_max ? count : scenarios[i].starts_max;
        for (uint64_t seed = 1; seed <= starts; seed++)
            violations += !play(&scenarios[i], seed, &slowest_ms);
        printf("sim: %s: starts=%llu slowest_ms=%llu violations=%llu\n", scenarios[i].name,
               (unsigned long long)starts, (unsigned long long)slowest_ms,
               (unsigned long long)(violations - before));
    }
    return violations == 0;
}
