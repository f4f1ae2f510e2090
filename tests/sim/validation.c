/* validation.c - validators without servers: each refuses a quarter of all puts. No put stands
 * behind a validator entry that would have refused it. */
#include "protocol/log/entry.h"
#include "tests/sim/world.h"

enum { KINDS = 4, LATE_MS = 30, DOWN_MS = 300 };

static const char *const names[] = {"one", "two", "three"};

/* The time-out of a validator says which puts it refuses. */
static bool refuses(const struct validator *validator, const uint8_t txid[16])
{
    uint32_t kind = hash_crc32c(0, SPAN(txid, 16)) % KINDS;
    return validator->timeout_ms == VALIDATOR_TIMEOUT_MS_MIN + kind;
}

static bool is_refused(const struct validators *table, const uint8_t txid[16])
{
    for (uint64_t slot = 0; slot < table->count; slot++)
        if (refuses(&table->at[slot], txid))
            return true;
    return false;
}

/* ---- the process that asks ------------------------------------------------------------------- */

static void answer(struct world *world, uint32_t at)
{
    struct node *node = &world->nodes[at];
    const struct apply *apply = &node->store.apply_thread.apply;
    if (node->check_count == 0)
        return;
    uint32_t place = (uint32_t)world_chance(world, node->check_count);
    struct sim_check check = node->checks[place];
    if (!node->up || check.life != node->life) {
        node->checks[place] = node->checks[--node->check_count];
        return;
    }
    if (node_paused(world, at) || !node->store.up || apply->at.index < check.index) {
        events_call(world, LATE_MS, at, answer);
        return;
    }
    node->checks[place] = node->checks[--node->check_count];
    struct message message = {.type = MESSAGE_CHECKED};
    message.checked = (struct message_checked){.ticket = check.ticket, .index = apply->at.index};
    if (is_refused(&apply->tables.validators, check.txid))
        message.checked.error = SPAN_TEXT("E_REJECTED");
    node_step(world, at, (struct raft_input){.kind = INPUT_CHECKED, .message = &message});
}

void validation_asked(struct world *world, uint32_t at, const struct message_check *asked)
{
    struct node *node = &world->nodes[at];
    if (node->check_count == WORLD_CHECKS_MAX)
        return;
    struct sim_check *check = &node->checks[node->check_count++];
    *check = (struct sim_check){asked->ticket, asked->index, node->life, {0}};
    memcpy(check->txid, entry_txid_of(asked->record), sizeof check->txid);
    events_call(world, 1 + world_chance(world, LATE_MS), at, answer);
}

static void announce(struct world *world, uint32_t at)
{
    if (node_paused(world, at))
        events_call(world, DOWN_MS, at, announce);
    else if (world->nodes[at].up)
        node_step(world, at, (struct raft_input){.kind = INPUT_CHECKER, .number = 1});
}

void validation_start(struct world *world, uint32_t at)
{
    if (world->client_count > 0 || world->key_percent > 0) /* a script draws nothing */
        events_call(world, 1 + world_chance(world, DOWN_MS), at, announce);
}

static void lose(struct world *world, uint32_t at)
{
    world->nodes[at].check_count = 0;
    node_step(world, at, (struct raft_input){.kind = INPUT_CHECKER});
    events_call(world, 1 + world_chance(world, DOWN_MS), at, announce);
}

/* ---- the table ------------------------------------------------------------------------------- */

void validation_step(struct world *world, uint32_t at)
{
    SCOPED(bytes) body = {0};
    const struct node *node = &world->nodes[at];
    const struct apply *apply = &node->store.apply_thread.apply;
    if (!node->up || node_paused(world, at) || !apply->limits.conditional)
        return;
    if (world_chance(world, 10) == 0) {
        lose(world, at);
        return;
    }
    bool removes = world_chance(world, 3) > 0;
    const char *name = names[world_chance(world, COUNT_OF(names))];
    struct validator_change change = {.name = SPAN_TEXT(name),
                                      .timeout_ms = VALIDATOR_UNCHANGED,
                                      .on_failure = VALIDATOR_UNCHANGED};
    if (!removes) {
        change.url = SPAN("http://a", 8);
        change.timeout_ms = VALIDATOR_TIMEOUT_MS_MIN + world_chance(world, KINDS);
    }
    validators_encode_body(&change, &body);
    node_propose_entry(world, at,
                       (struct entry){.kind = ENTRY_VALIDATOR, .body = bytes_span(&body)});
}

void validation_check(struct world *world, uint32_t at, const struct entry *entry)
{
    const struct apply *apply = &world->nodes[at].store.apply_thread.apply;
    bool is_put = entry->kind == ENTRY_DATA && (entry->flags & ENTRY_EXPIRY) == 0;
    if (is_put && is_refused(&apply->tables.validators, entry->txid))
        world_violated(world, "the put at index %llu would have been refused by a validator",
                       (unsigned long long)entry->index);
}
