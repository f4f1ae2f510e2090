/* invariants.c - what must hold after every step of the core. */
#include "consensus/raft/active_config.h"
#include "consensus/raft/core.h"

#include <assert.h>

static void assert_log(const struct raft *raft)
{
    assert(raft->stored <= raft->emitted);
    assert(raft->emitted <= raft->log.last);
    assert(raft->commit <= raft->log.last);
    assert(raft->applied <= raft->commit);
    assert(raft->verified <= raft->log.last);
    assert(raft->log.held <= raft->log.last + 1);
    assert(raft_log_last_term(&raft->log) <= raft->term);
}

static void assert_leader(const struct raft *raft)
{
    assert(raft->may_campaign || raft->config_is_committed); /* I10 */
    assert(raft->leader == RAFT_SELF);
    assert(core_ballot_is_durable(raft));
    assert(raft->vote == raft->node);
    assert(raft_log_last_term(&raft->log) == raft->term);
    assert(raft->config_count > 0);
    assert(!raft->transfer.running || raft->log.last == raft->transfer.last); /* I14 */
    if (raft->reads.in_round > 0) {                                           /* I15 */
        assert(raft->reads.index >= raft->term_first && raft->reads.index <= raft->commit);
        assert(raft->reads.round <= raft->round);
    }
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        assert(peer->member < 0 || peer->match < peer->next);
        assert(peer->member < 0 || peer->match <= raft->log.last);
    }
}

void raft_assert(const struct raft *raft)
{
    assert(raft->durable_term <= raft->term);
    assert(raft->role < ROLE_COUNT);
    if (raft->role == ROLE_LOADING || raft->role == ROLE_OUTSIDE)
        return;
    assert_log(raft);
    if (raft->role == ROLE_LEADER)
        assert_leader(raft);
    else
        assert(raft->leader != RAFT_SELF);
    assert(raft->role == ROLE_LEADER || (!raft->transfer.running && raft->reads.count == 0));
    assert(raft->role == ROLE_LEADER || raft->open_writes.count == 0);
    assert(raft->reads.in_round <= raft->reads.count);
    assert(raft->role != ROLE_FOLLOWER || raft->config_count > 0);
}
