/* put_checks_append.c - asks the validators for their verdicts on waiting puts, and appends the
 * accepted puts to the log; see put_checks.h. */
#include "consensus/raft/put_checks.h"

#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/open_writes.h"
#include "consensus/raft/proposals.h"

enum {
    WAIT_MS = 4000,   /* the longest validator timeout, plus a margin */
    ABSENT_MS = 1000, /* how long a put waits if the validator process is not connected */
};

/* Appends a put to the log. A put with a deadline moves to the table of pending writes
 * (open_writes.h) instead, like any other write with a deadline; its verdict is checked again when
 * its changes are appended. */
static void append(struct raft *raft, struct put_check *check)
{
    struct span record = bytes_span(&check->record);
    const struct peer_head head = {.from = check->to, .from_incarnation = check->to_incarnation};
    if (entry_deadline_of(record) == 0)
        proposals_append_record(raft, record);
    else if (open_writes_add(raft, check->slot, &head, record))
        raft->open_writes.at[raft->open_writes.count - 1].verdict = check->verdict;
    else
        open_writes_note_refusal(raft, check->slot, check->to, check->to_incarnation, record,
                                 ERR_BUSY);
    put_checks_finish(raft, check);
}

static void ask(struct raft *raft, struct put_check *check)
{
    struct put_checks *checks = &raft->put_checks;
    if (check->ticket != 0 || !checks->has_checker || checks->validators == PUT_CHECKS_UNKNOWN)
        return;
    check->record.data[ENTRY_FLAGS_OFFSET] &= ENTRY_CERTIFIED | ENTRY_KEEPS_MARKS;
    check->ticket = ++checks->ticket;
    struct message *message = &core_emit(raft, OUTPUT_CHECK)->message;
    message->type = MESSAGE_CHECK;
    message->check = (struct message_check){
        .ticket = check->ticket, .index = checks->after, .record = bytes_span(&check->record)};
}

/* Looks up the put's sender in the hash set `set`. Returns the cell that holds the sender's id, or
 * a free cell (value 0) if the sender is not in the set. Sender ids are already hashes, so they are
 * not hashed again. A put that needs no ordering has the sender id 0, and so always gets a free
 * cell. */
static uint64_t *find_sender(uint64_t *set, size_t size, const struct put_check *check)
{
    uint64_t sender = entry_index_of(bytes_span(&check->record));
    size_t at = sender % size;
    while (set[at] != 0 && set[at] != sender)
        at = (at + 1) % size;
    return &set[at];
}

void put_checks_flush(struct raft *raft)
{
    struct put_checks *checks = &raft->put_checks;
    uint32_t kept = 0, count = checks->count;
    if (count == 0 || core_is_transferring(raft) || raft->applied < checks->after)
        return;
    size_t size = 2 * (size_t)count;
    uint64_t *waiting = bytes_zeroed(size, sizeof *waiting); /* senders of the puts still waiting */
    for (uint32_t i = 0; i < count; i++) {
        struct put_check *check = &checks->at[i];
        uint64_t *sender = find_sender(waiting, size, check);
        bool is_accepted = put_checks_allow(raft, check->verdict);
        if (is_accepted && *sender == 0) {
            append(raft, check);
            continue;
        }
        if (!is_accepted && check->verdict != 0) /* validators changed after the verdict */
            check->verdict = check->ticket = 0;
        ask(raft, check);
        *sender = entry_index_of(bytes_span(&check->record));
        checks->at[kept++] = *check;
    }
    bytes_free(waiting);
    checks->count = kept;
}

/* Returns true if the put has a deadline that has been reached. The api process replies to the
 * client at the deadline, and an ABORT entry then ensures that no retry of the put takes effect. */
static bool is_past_deadline(const struct raft *raft, const struct put_check *check)
{
    uint64_t deadline = entry_deadline_of(bytes_span(&check->record));
    return deadline != 0 && cluster_clock_log_time(raft) >= deadline;
}

void put_checks_tick(struct raft *raft)
{
    struct put_checks *checks = &raft->put_checks;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < checks->count; i++) {
        struct put_check *check = &checks->at[i];
        bool is_unasked = !checks->has_checker && checks->validators != PUT_CHECKS_UNKNOWN;
        if (is_past_deadline(raft, check))
            append(raft, check);
        else if (raft->now_ms >= check->since_ms + WAIT_MS)
            put_checks_refuse(raft, check, ERR_BUSY);
        else if (is_unasked && raft->now_ms >= check->since_ms + ABSENT_MS)
            put_checks_refuse(raft, check, ERR_VALIDATOR);
        else
            checks->at[kept++] = *check;
    }
    checks->count = kept;
}
