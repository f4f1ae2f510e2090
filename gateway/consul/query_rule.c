#include "gateway/consul/query_rule.h"

enum query_step query_rule_decide(struct query_rule *rule, const struct query_finding *found)
{
    bool is_lower = found->index < rule->index;
    if (found->index > rule->index)
        return QUERY_REPLY;
    if (is_lower && !found->is_linearizable)
        return QUERY_CONFIRM;
    if (found->ends_wait || found->now_ms >= rule->due_ms || (is_lower && rule->has_waited))
        return QUERY_REPLY;
    if (is_lower)
        rule->due_ms = min_u64(rule->due_ms, found->now_ms + QUERY_RULE_HOLD_MS);
    rule->has_waited = true;
    return QUERY_WAIT;
}
