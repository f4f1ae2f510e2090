#include "consensus/raft/catchup.h"

#include "consensus/raft/follower.h"

/* Below GROWTH_MIN bytes a second, a low rate is the choice of the operator. */
enum { GROWTH_MS = 1000, GROWTH_MIN = 2000000 };

/* ---- the rate -------------------------------------------------------------------------------- */

/* Clients write: snapshots keep to the configured rate. */
static bool is_busy(const struct raft *raft)
{
    return raft->catchup_rate > 0 && raft->proposed_ms > 0 &&
           raft->now_ms < raft->proposed_ms + CATCHUP_IDLE_MS;
}

static void refill(struct raft *raft)
{
    uint64_t passed_ms = raft->now_ms - raft->catchup_refilled_ms;
    uint64_t most = 2 * CATCHUP_SLICE_BYTES;
    raft->catchup_refilled_ms = raft->now_ms;
    raft->catchup_budget += min_u64(passed_ms, 1000) * raft->catchup_rate / 1000;
    raft->catchup_budget = min_u64(raft->catchup_budget, most);
}

static void measure_growth(struct raft *raft)
{
    uint64_t passed_ms = raft->now_ms - raft->growth_since_ms;
    if (passed_ms < GROWTH_MS)
        return;
    uint64_t bytes = raft_log_bytes(&raft->log, raft->growth_after + 1, raft->log.last);
    bool is_recent = passed_ms < 2 * GROWTH_MS; /* only a leader measures */
    raft->growth_bytes_s = is_recent ? bytes / passed_ms * 1000 : 0;
    raft->growth_since_ms = raft->now_ms;
    raft->growth_after = raft->log.last;
}

/* A snapshot has up to three times the bytes of its entries. If the log grows at more than an
 * eighth of the rate, the peer would gain little during the transfer, or fall further behind. */
static bool outgrows_snapshot(const struct raft *raft)
{
    return is_busy(raft) && raft->growth_bytes_s > max_u64(raft->catchup_rate / 8, GROWTH_MIN);
}

static bool take_budget(struct raft *raft)
{
    if (!is_busy(raft))
        return true;
    if (raft->catchup_budget < CATCHUP_SLICE_BYTES)
        return false;
    raft->catchup_budget -= CATCHUP_SLICE_BYTES;
    return true;
}

/* ---- the sender ------------------------------------------------------------------------------ */

/* Requests slices again, from where the receiver is known to be. Pending replies are void. */
static void resume(struct raft *raft, struct catchup *catchup)
{
    catchup->attempt = ++raft->catchup_attempts;
    catchup->requested = catchup->received;
    catchup->due_ms = 0;
    raft->dirty = true;
}

static void restart(struct raft *raft, struct catchup *catchup)
{
    *catchup = (struct catchup){.running = true,
                                .warned = catchup->warned,
                                .is_optional = catchup->is_optional,
                                .state_only = catchup->state_only,
                                .least_index = catchup->least_index};
    resume(raft, catchup);
}

void catchup_begin(struct raft *raft, uint32_t slot, const char *why)
{
    struct peer *peer = &raft->peers.at[slot];
    if (peer->catchup.running)
        return;
    peers_forget_fetch(peer);
    peer->catchup = (struct catchup){.is_optional = catchup_is_cheaper(raft, peer)};
    restart(raft, &peer->catchup);
    raft->counters.catchups++;
    core_warn(raft, "the peer at %s gets a snapshot: %s", peer->endpoint, why);
}

/* Only after an entry of this term is committed does the commit index cover everything that the
 * peer may have known as committed. */
void catchup_begin_state(struct raft *raft, uint32_t slot)
{
    struct catchup *catchup = &raft->peers.at[slot].catchup;
    if (catchup->running || raft->commit < raft->term_first)
        return;
    catchup_begin(raft, slot, "it has lost its state");
    catchup->state_only = true;
    catchup->least_index = raft->commit;
}

bool catchup_is_cheaper(const struct raft *raft, const struct peer *peer)
{
    if (peer->snapshot_too_old || peer->is_replaying || peer->probing ||
        peer->next >= raft->log.held || peer->next > raft->log.last || outgrows_snapshot(raft))
        return false;
    /* A snapshot would end at the applied index of this node. */
    uint64_t brings = raft->applied > peer->next ? raft->applied - peer->next : 0;
    return brings > raft->catchup_entries && brings > (raft->log.last - raft->first_index) / 2;
}

void catchup_link_down(struct raft *raft, struct peer *peer)
{
    peer->snapshot_too_old = false;
    if (!peer->catchup.running)
        return;
    peer->catchup.offset_known = false; /* the peer may have restarted */
    resume(raft, &peer->catchup);
}

/* Until the offset of the receiver is known, one slice is enough. */
static bool has_more(const struct catchup *catchup)
{
    if (catchup->installing)
        return true;
    if (catchup->size == 0 || !catchup->offset_known)
        return catchup->requested == catchup->received;
    return catchup->requested < catchup->size &&
           catchup->requested - catchup->received < CATCHUP_WINDOW_BYTES;
}

static bool slice_is_due(const struct raft *raft, const struct catchup *catchup)
{
    return catchup->running && raft->now_ms >= catchup->not_before_ms && has_more(catchup);
}

static void request_slice(struct raft *raft, uint32_t slot, struct catchup *catchup)
{
    struct message *message = core_storage_message(raft, MESSAGE_SNAPSHOT_READ);
    message->snapshot_read.ticket = catchup->attempt << 8 | slot;
    message->snapshot_read.id = SPAN(catchup->id, catchup->size > 0 ? HASH_SIZE : 0);
    message->snapshot_read.offset = catchup->requested;
    message->snapshot_read.bytes = CATCHUP_SLICE_BYTES;
    message->snapshot_read.least_index = catchup->least_index;
    if (catchup->due_ms == 0)
        catchup->due_ms = raft->now_ms + CATCHUP_RETRY_MS;
    catchup->requested += CATCHUP_SLICE_BYTES;
}

/* Sends a slice without bytes: the reply says whether the snapshot is installed. */
static void ask_whether_installed(struct raft *raft, uint32_t slot, struct catchup *catchup)
{
    struct message_snapshot *out = &core_send(raft, slot, MESSAGE_SNAPSHOT)->snapshot;
    out->id = SPAN(catchup->id, HASH_SIZE);
    out->index = catchup->index;
    out->head = catchup->head;
    out->size = out->offset = catchup->size;
    catchup->not_before_ms = raft->now_ms + CATCHUP_RECHECK_MS;
}

void catchup_flush(struct raft *raft)
{
    refill(raft);
    measure_growth(raft);
    for (uint32_t slot = 0; slot < raft->peers.count; slot++) {
        struct catchup *catchup = &raft->peers.at[slot].catchup;
        if (!peers_is_active(&raft->peers.at[slot])) /* removed from the configuration */
            *catchup = (struct catchup){0};
        if (catchup->installing && slice_is_due(raft, catchup))
            ask_whether_installed(raft, slot, catchup);
        while (!catchup->installing && slice_is_due(raft, catchup) && take_budget(raft))
            request_slice(raft, slot, catchup);
    }
}

/* A connection delivers in order. Until the peer has replied to a heartbeat that followed the last
 * slice, that slice may only be slow, and a second copy would wait behind it. */
static bool is_in_flight(const struct peer *peer)
{
    return peer->read_round < peer->catchup.awaited_round;
}

void catchup_tick(struct raft *raft)
{
    for (uint32_t slot = 0; slot < raft->peers.count; slot++) {
        struct catchup *catchup = &raft->peers.at[slot].catchup;
        if (!catchup->running)
            continue;
        if (catchup->due_ms > 0 && is_in_flight(&raft->peers.at[slot]))
            catchup->due_ms = raft->now_ms + CATCHUP_RETRY_MS;
        if (catchup->due_ms > 0 && raft->now_ms >= catchup->due_ms) {
            catchup->offset_known = false;
            resume(raft, catchup);
        }
        raft->dirty = raft->dirty || slice_is_due(raft, catchup);
    }
}

uint64_t catchup_due_ms(const struct raft *raft)
{
    uint64_t due = UINT64_MAX;
    for (uint32_t slot = 0; slot < raft->peers.count; slot++) {
        const struct catchup *catchup = &raft->peers.at[slot].catchup;
        if (!catchup->running)
            continue;
        if (catchup->due_ms > 0)
            due = min_u64(due, catchup->due_ms);
        if (raft->now_ms < catchup->not_before_ms)
            due = min_u64(due, catchup->not_before_ms);
        else if (has_more(catchup) && is_busy(raft)) /* held back by the rate alone */
            due = min_u64(due, raft->now_ms + 1 + 1000 * CATCHUP_SLICE_BYTES / raft->catchup_rate);
    }
    return due;
}

static void send_slice(struct raft *raft, uint32_t slot, const struct message_snapshot_part *part)
{
    struct message_snapshot *out = &core_send(raft, slot, MESSAGE_SNAPSHOT)->snapshot;
    out->id = part->id;
    out->index = part->index;
    out->head = part->head;
    out->size = part->size;
    out->offset = part->offset;
    out->data = part->data;
    out->hash = part->hash;
    raft->peers.at[slot].catchup.awaited_round = raft->round + 1;
    raft->counters.slices_sent++;
    raft->counters.slice_bytes += part->data.size;
}

static void on_failure(struct raft *raft, struct peer *peer, struct span error)
{
    struct catchup *catchup = &peer->catchup;
    enum err err = err_by_name((const char *)error.data, error.size);
    if (err == ERR_NOT_FOUND) { /* this snapshot is gone: start another one */
        restart(raft, catchup);
        return;
    }
    if (err == ERR_NOSPACE && catchup->is_optional && !catchup->state_only) {
        *catchup = (struct catchup){0}; /* entries need no second copy of the data */
        peer->snapshot_too_old = raft->dirty = true;
        return;
    }
    catchup->offset_known = false;
    resume(raft, catchup);
    catchup->not_before_ms =
        raft->now_ms + (err == ERR_NOT_READY ? CATCHUP_RECHECK_MS : CATCHUP_FAILED_MS);
    if (err == ERR_NOT_READY || catchup->warned)
        return;
    catchup->warned = true;
    core_warn(raft, "the snapshot for the peer at %s is delayed: %.*s", peer->endpoint,
              (int)error.size, (const char *)error.data);
}

void catchup_on_part(struct raft *raft, const struct raft_input *in)
{
    const struct message_snapshot_part *part = &in->message->snapshot_part;
    uint32_t slot = part->ticket & 0xff;
    if (slot >= raft->peers.count)
        return;
    struct catchup *catchup = &raft->peers.at[slot].catchup;
    if (!catchup->running || part->ticket >> 8 != catchup->attempt)
        return;
    peers_note_read(&raft->peers.at[slot], part->error, raft->now_ms);
    if (part->error.size > 0) {
        on_failure(raft, &raft->peers.at[slot], part->error);
        return;
    }
    if (part->id.size != HASH_SIZE || part->size == 0)
        return;
    if (catchup->size == 0) {
        memcpy(catchup->id, part->id.data, HASH_SIZE);
        catchup->size = part->size;
        catchup->index = part->index;
        catchup->head = part->head;
    }
    if (memcmp(catchup->id, part->id.data, HASH_SIZE) == 0)
        send_slice(raft, slot, part);
}

/* The peer has all bytes, but its log is still the old one. */
static void on_complete(struct raft *raft, struct catchup *catchup)
{
    if (!catchup->installing)
        catchup->not_before_ms = raft->now_ms + CATCHUP_RECHECK_MS;
    catchup->installing = true;
    catchup->received = catchup->requested = catchup->size;
    catchup->due_ms = 0;
}

/* The peer has a new log: entries follow the snapshot. */
static void on_installed(struct raft *raft, struct peer *peer)
{
    uint64_t index = peer->catchup.index;
    peer->snapshot_too_old = peer->catchup.received == 0; /* storage has only an old snapshot */
    peer->is_replaying = true;
    peer->catchup = (struct catchup){0};
    peer->rewound_round = raft->round;
    peers_rewind(peer, index < raft->log.last ? index + 1 : raft->log.last + 1);
    raft->dirty = true;
}

static void on_offset(struct raft *raft, struct catchup *catchup, uint64_t offset, bool corrupt)
{
    bool first = !catchup->offset_known || catchup->installing; /* or the installation failed */
    if (!first && !corrupt && offset <= catchup->received)
        return; /* a late or repeated reply */
    catchup->offset_known = true;
    catchup->installing = false;
    catchup->not_before_ms = 0;
    catchup->received = offset;
    if (first || corrupt || catchup->requested < offset)
        resume(raft, catchup);
    catchup->due_ms = raft->now_ms + CATCHUP_RETRY_MS;
    raft->dirty = true;
}

void catchup_on_snapshot_taken(struct raft *raft, const struct raft_input *in)
{
    const struct message_snapshot_taken *taken = &in->message->snapshot_taken;
    struct peer *peer = &raft->peers.at[in->slot];
    struct catchup *catchup = &peer->catchup;
    if (!core_is_member(raft, in->slot, &in->message->peer) ||
        in->message->peer.term != raft->term || !catchup->running || catchup->size == 0 ||
        !span_equal(taken->id, SPAN(catchup->id, HASH_SIZE)))
        return;
    bool corrupt = span_is(taken->error, "E_CORRUPT");
    if (taken->error.size > 0 && !corrupt)
        on_failure(raft, peer, taken->error);
    else if (taken->installed)
        on_installed(raft, peer);
    else if (taken->offset >= catchup->size)
        on_complete(raft, catchup);
    else
        on_offset(raft, catchup, taken->offset, corrupt);
}

/* ---- the receiver ---------------------------------------------------------------------------- */

static struct message_snapshot_taken *reply(struct raft *raft, struct span id, uint64_t offset)
{
    struct message *message = core_reply(raft, raft->snapshot_slot, raft->snapshot_to,
                                         raft->snapshot_to_incarnation, MESSAGE_SNAPSHOT_TAKEN);
    message->snapshot_taken.id = id;
    message->snapshot_taken.offset = offset;
    return &message->snapshot_taken;
}

static void note_sender(struct raft *raft, const struct raft_input *in)
{
    raft->snapshot_slot = in->slot;
    raft->snapshot_to = in->message->peer.from;
    raft->snapshot_to_incarnation = in->message->peer.from_incarnation;
}

void catchup_on_snapshot(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    const struct message_snapshot *slice = &message->snapshot;
    if (raft->storage_inconsistent || message->peer.term < raft->term ||
        slice->id.size != HASH_SIZE)
        return;
    if (raft->role == ROLE_LEADER && message->peer.term == raft->term) {
        core_fatal(raft, "two leaders in term %llu", (unsigned long long)raft->term); /* I1 */
        return;
    }
    follower_accept_leader(raft, in);
    note_sender(raft, in);
    if (!core_ballot_is_durable(raft))
        return; /* storage must have the term first; the leader repeats the slice */
    uint64_t here = raft->state_lost ? raft->applied : raft->commit;
    if (slice->index <= here) { /* I16: the node already has everything in it */
        raft->incoming_size = 0;
        reply(raft, slice->id, slice->size)->installed = true;
        return;
    }
    struct message *request = core_storage_message(raft, MESSAGE_SNAPSHOT_WRITE);
    request->snapshot_write.id = slice->id;
    request->snapshot_write.head = slice->head;
    request->snapshot_write.size = slice->size;
    request->snapshot_write.offset = slice->offset;
    request->snapshot_write.data = slice->data;
    request->snapshot_write.hash = slice->hash;
}

void catchup_on_written(struct raft *raft, const struct raft_input *in)
{
    const struct message_snapshot_written *written = &in->message->snapshot_written;
    raft->incoming_offset = written->offset;
    raft->incoming_size = written->size;
    if (raft->leader == raft->snapshot_slot)
        reply(raft, written->id, written->offset)->error = written->error;
}
