#include "consensus/raft/put_checks.h"

#include "consensus/raft/open_writes.h"

bool put_checks_allow(const struct raft *raft, uint64_t verdict)
{
    const struct put_checks *checks = &raft->put_checks;
    return raft->applied >= checks->after &&
           (checks->validators == 0 || (verdict != 0 && verdict >= checks->after));
}

bool put_checks_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span record)
{
    struct put_checks *checks = &raft->put_checks;
    if (!writer_shares_add(&checks->shares, record, RAFT_PUT_CHECKS_MAX, RAFT_WAITING_BYTES))
        return false;
    if (checks->at == NULL)
        checks->at = bytes_zeroed(RAFT_PUT_CHECKS_MAX, sizeof *checks->at);
    struct put_check *check = &checks->at[checks->count++];
    *check = (struct put_check){
        .slot = slot,
        .to = head != NULL ? head->from : 0,
        .to_incarnation = head != NULL ? head->from_incarnation : 0,
        .since_ms = raft->now_ms,
    };
    bytes_append_span(&check->record, record);
    raft->dirty = true;
    return true;
}

void put_checks_finish(struct raft *raft, struct put_check *check)
{
    writer_shares_remove(&raft->put_checks.shares, bytes_span(&check->record));
    bytes_close(&check->record);
}

void put_checks_refuse(struct raft *raft, struct put_check *check, enum err err)
{
    open_writes_note_refusal(raft, check->slot, check->to, check->to_incarnation,
                             bytes_span(&check->record), err);
    put_checks_finish(raft, check);
}

static void remove_at(struct raft *raft, uint32_t place)
{
    struct put_checks *checks = &raft->put_checks;
    struct put_check *check = &checks->at[place];
    put_checks_finish(raft, check);
    memmove(check, check + 1, (--checks->count - place) * sizeof *check);
}

/* Records the validators' verdict on a waiting put. A rejection is sent directly instead of through
 * the queue of open_writes.h, because queued rejections cannot carry the validator's message.
 * Sending directly is safe because no other write is rejected in this step of the Raft core. */
void put_checks_on_checked(struct raft *raft, const struct raft_input *in)
{
    const struct message_checked *checked = &in->message->checked;
    struct put_checks *checks = &raft->put_checks;
    uint32_t place = 0;
    while (place < checks->count && checks->at[place].ticket != checked->ticket)
        place++;
    if (place == checks->count || checked->ticket == 0)
        return;
    struct put_check *check = &checks->at[place];
    const struct peer_head head = {.from = check->to, .from_incarnation = check->to_incarnation};
    raft->dirty = true;
    if (checked->index < checks->after) {
        check->ticket = 0; /* validators changed meanwhile; put_checks_flush asks again */
        return;
    }
    if (checked->error.size == 0) {
        check->verdict = checked->index;
        check->record.data[ENTRY_FLAGS_OFFSET] |= checked->unchecked ? ENTRY_UNCHECKED : 0;
        return;
    }
    core_refuse_saying(raft, check->slot, &head, bytes_span(&check->record),
                       err_by_name((const char *)checked->error.data, checked->error.size),
                       checked->detail);
    remove_at(raft, place);
}

void put_checks_on_checker(struct raft *raft, const struct raft_input *in)
{
    struct put_checks *checks = &raft->put_checks;
    checks->has_checker = in->number != 0;
    for (uint32_t i = 0; i < checks->count; i++)
        if (checks->at[i].verdict == 0)
            checks->at[i].ticket = 0;
    raft->dirty = true;
}

void put_checks_after_step(struct raft *raft)
{
    struct put_checks *checks = &raft->put_checks;
    if (raft->role == ROLE_LEADER)
        return;
    for (uint32_t i = 0; i < checks->count; i++)
        put_checks_refuse(raft, &checks->at[i], ERR_NO_LEADER);
    checks->count = 0;
}

void put_checks_close(struct raft *raft)
{
    struct put_checks *checks = &raft->put_checks;
    for (uint32_t i = 0; i < checks->count; i++)
        bytes_close(&checks->at[i].record);
    bytes_free(checks->at);
    writer_shares_close(&checks->shares);
    *checks = (struct put_checks){0};
}
