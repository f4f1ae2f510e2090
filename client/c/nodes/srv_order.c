#include "client/c/nodes/srv_order.h"

/* Returns the target's weight, scaled so that it is never 0 and the sum over all targets fits into
 * 32 bits. */
static uint32_t share_of(const struct srv_target *target)
{
    return target->weight > 0 ? target->weight * 128u : 1;
}

/* Picks the next target from `left`, which has the indexes of the targets that are not ordered yet.
 * Returns the position of that target in `left`. */
static uint32_t choose(const struct srv_answer *answer, const uint32_t *left, uint32_t count,
                       uint32_t random)
{
    uint32_t priority = UINT32_MAX, sum = 0, chosen = 0;
    for (uint32_t i = 0; i < count; i++)
        if (answer->at[left[i]].priority < priority)
            priority = answer->at[left[i]].priority;
    for (uint32_t i = 0; i < count; i++)
        if (answer->at[left[i]].priority == priority)
            sum += share_of(&answer->at[left[i]]);
    uint32_t point = (uint32_t)((uint64_t)random * sum >> 32);
    for (uint32_t i = 0, start = 0; i < count && start <= point; i++)
        if (answer->at[left[i]].priority == priority) {
            chosen = i;
            start += share_of(&answer->at[left[i]]);
        }
    return chosen;
}

void srv_order(const struct srv_answer *answer, const uint32_t random[SRV_TARGETS_MAX],
               uint32_t order[SRV_TARGETS_MAX])
{
    for (uint32_t i = 0; i < answer->count; i++)
        order[i] = i;
    for (uint32_t i = 0; i < answer->count; i++) {
        uint32_t next = i + choose(answer, order + i, answer->count - i, random[i]);
        uint32_t target = order[next];
        order[next] = order[i];
        order[i] = target;
    }
}
