#include "consensus/raft/throttle.h"

static bool is_catching_up(const struct raft *raft, const struct peer *peer)
{
    return peer->votes && peer->next < raft->log.held && raft->now_ms < peer->throttle.until_ms;
}

/* Adds `bytes` to a lagging voter's credit, which is the number of bytes that the leader may commit
 * without delay. Also adds THROTTLE_BYTES_PER_MS for each millisecond since the last call. */
static void add_credit(const struct raft *raft, struct throttle *throttle, int64_t bytes)
{
    /* The credit may become negative, but by no more than the size of the largest commit. */
    const int64_t min = -(int64_t)RAFT_WAITING_BYTES;
    int64_t passed_ms = (int64_t)(raft->now_ms - throttle->credited_ms);
    int64_t credit = throttle->credit + passed_ms * THROTTLE_BYTES_PER_MS + bytes;
    throttle->credit = credit < min                   ? min
                       : credit > THROTTLE_CREDIT_MAX ? THROTTLE_CREDIT_MAX
                                                      : credit;
    throttle->credited_ms = raft->now_ms;
}

void throttle_on_page(const struct raft *raft, struct peer *peer, size_t bytes)
{
    add_credit(raft, &peer->throttle, (int64_t)(bytes / 2));
    peer->throttle.until_ms = raft->now_ms + THROTTLE_MS;
}

bool throttle_admits(struct raft *raft, uint64_t index)
{
    if (raft->commit < raft->term_first)
        return true; /* never delay the first commit of a term: all other work waits for it */
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        struct peer *peer = &raft->peers.at[i];
        if (!is_catching_up(raft, peer))
            continue;
        add_credit(raft, &peer->throttle, 0);
        if (peer->throttle.credit < 0 && raft->now_ms < raft->admitted_ms + THROTTLE_WAIT_MS)
            return false;
    }
    int64_t bytes = (int64_t)raft_log_bytes(&raft->log, raft->commit + 1, index);
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (is_catching_up(raft, &raft->peers.at[i]))
            add_credit(raft, &raft->peers.at[i].throttle, -bytes);
    raft->admitted_ms = raft->now_ms;
    return true;
}
