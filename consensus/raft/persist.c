#include "consensus/raft/persist.h"

void persist_on_balloted(struct raft *raft, const struct raft_input *in)
{
    const struct message_balloted *balloted = &in->message->balloted;
    if (balloted->life != raft->life || balloted->ticket <= raft->balloted ||
        balloted->ticket > raft->ballot_ticket)
        return;
    raft->balloted = balloted->ticket;
    if (raft->balloted == raft->ballot_ticket)
        raft->durable_term = raft->term;
    raft->dirty = true;
}

void persist_on_disk(struct raft *raft, const struct raft_input *in)
{
    uint64_t state = in->message->disk_is.state;
    enum raft_disk disk = state < DISK_FULL ? (enum raft_disk)state : DISK_FULL;
    if (disk > raft->disk)
        core_warn(
            raft,
            "the disk of this node is %s: %llu bytes are free, including its reserve (ballast_mib)",
            disk == DISK_FULL ? "full" : "low",
            (unsigned long long)in->message->disk_is.free_bytes);
    raft->disk = disk;
    raft->disk_free_bytes = in->message->disk_is.free_bytes;
}

void persist_on_applied(struct raft *raft, const struct raft_input *in)
{
    uint64_t index = in->message->applied.index;
    raft->feature_level = in->message->applied.feature_level;
    raft->erasure_ts = in->message->applied.erasure_ts;
    raft->erasure_index = in->message->applied.erasure_index;
    raft->erased_ts = in->message->applied.erased_ts;
    raft->put_checks.validators = in->message->applied.validators;
    raft->dirty = raft->dirty || raft->put_checks.count > 0;
    if (index <= raft->applied || index > raft->log.last)
        return;
    raft->applied = index;
    if (index > raft->commit) /* by an earlier run of this process */
        raft->commit = index;
}

bool persist_confirm(struct raft *raft, const struct message_stored *stored)
{
    if (stored->life != raft->life)
        return false;
    uint64_t before = raft->stored;
    while (raft->store_count > 0) {
        struct store_mark *mark = &raft->stores[raft->store_first];
        if (mark->ticket > stored->ticket)
            break;
        if (mark->ticket == stored->ticket && mark->term != stored->term)
            break;
        if (mark->last > raft->stored)
            raft->stored = mark->last;
        raft->store_first = (raft->store_first + 1) % RAFT_STORES_MAX;
        raft->store_count--;
    }
    raft->dirty = true;
    return raft->stored > before;
}

bool persist_is_slow(const struct raft *raft)
{
    return raft->store_count > 0 &&
           raft->now_ms >= raft->stores[raft->store_first].sent_ms + raft->election_max_ms;
}

bool persist_is_blocked(const struct raft *raft)
{
    return raft->disk == DISK_FULL || persist_is_slow(raft);
}

bool persist_disk_is_low(const struct raft *raft)
{
    return raft->disk != DISK_ENOUGH;
}

bool persist_admits_deletions(const struct raft *raft)
{
    enum { RESERVED_BYTES = 28 << 20 }; /* between the margin and the reserve of disk_space.h */
    return raft->disk == DISK_ENOUGH ||
           (raft->disk == DISK_LOW && raft->disk_free_bytes >= RESERVED_BYTES);
}

/* As Nagle's algorithm (RFC 896): while a STORE is pending, only one of at least its size follows.
 * Entries that arrive meanwhile share the next transaction, so batches grow with the load. */
static bool must_wait(const struct raft *raft)
{
    if (raft->store_count == 0 || raft->store_count == RAFT_STORES_MAX)
        return raft->store_count > 0;
    uint64_t in_flight = raft_log_bytes(&raft->log, raft->stored + 1, raft->emitted);
    uint64_t waiting = raft_log_bytes(&raft->log, raft->emitted + 1, raft->log.last);
    return waiting < in_flight && waiting < RAFT_STORE_BYTES;
}

static void emit_store(struct raft *raft)
{
    if (raft->emitted == raft->log.last || must_wait(raft))
        return;
    uint64_t last;
    struct span entries = raft_log_records(&raft->log, raft->emitted + 1, RAFT_STORE_BYTES,
                                           &raft->store_scratch, &last);
    struct store_mark mark = {++raft->ticket, raft->term, last, raft->now_ms};
    raft->stores[(raft->store_first + raft->store_count++) % RAFT_STORES_MAX] = mark;
    struct message *message = core_storage_message(raft, MESSAGE_STORE);
    message->store.prev_hash = raft_log_hash(&raft->log, raft->emitted);
    raft->emitted = last;
    message->store.life = raft->life;
    message->store.ticket = mark.ticket;
    message->store.term = mark.term;
    message->store.entries = entries;
    message->store.is_follower = raft->role != ROLE_LEADER;
    raft->counters.stores++;
    raft->counters.store_bytes += entries.size;
    if (raft->emitted < raft->log.last)
        raft->dirty = true;
}

/* A follower needs its tail only if it becomes the leader. */
static uint64_t tail_bytes(const struct raft *raft)
{
    return raft->role == ROLE_LEADER ? raft->tail_bytes : raft->tail_bytes / 2;
}

void persist_flush(struct raft *raft)
{
    uint64_t safe = raft->stored < raft->commit ? raft->stored : raft->commit;
    if (safe > 0) {
        raft_log_evict(&raft->log, safe - 1, tail_bytes(raft));
        /* A new member must not receive erased entries from memory. */
        raft_log_evict(&raft->log, min_u64(safe - 1, raft->erasure_index), 0);
    }
    if (!core_ballot_is_durable(raft))
        return; /* the ballot is written before the first entry of its term */
    emit_store(raft);
    if (raft->commit > raft->commit_emitted) {
        raft->commit_emitted = raft->commit;
        struct message *message = core_storage_message(raft, MESSAGE_COMMIT);
        message->commit.index = raft->commit;
        message->commit.term = raft_log_term(&raft->log, raft->commit);
    }
}
