#include "delivery/machines/gone_machines.h"

#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/format/release_answer.h"
#include "delivery/machines/machine_list.h"
#include "delivery/release/release_log.h"

struct search {
    const struct consumer_states *states;
    struct ca *ca;
    struct presence_map presence;
    /* The NAME.release consumers, through which machines report on staged releases. */
    struct consumer_list answers;
    uint64_t written_ns;
};

/* Returns the log time of the last publish under the prefix up to `states->change`, or 0. The time
 * of `states->change` itself is not used, because a retried publish may wait for a change that is
 * later than its own write. */
static uint64_t find_written_ns(const struct consumer_states *states, struct ca *ca)
{
    SCOPED(put_history)
    history = {.ca = ca,
               .prefix = states->prefix != NULL ? states->prefix : "",
               .before = states->change + 1,
               .skips_locks = true};
    struct put_summary put;
    return put_history_next(&history, &put) == CA_OK && put.count > 0 ? put.first_ts : 0;
}

/* Returns true if the release that the machine was trying has been promoted. `answer`, the last
 * report of the machine's NAME.release consumer, contains the id of that release. */
static bool is_trial_promoted(struct ca *ca, const struct ca_consumer_info *info,
                              const struct ca_consumer_info *answer)
{
    SCOPED(release_record) record = {0};
    char id[sizeof record.plan.id];
    if (answer == NULL || answer->detail == NULL || answer->failure != NULL ||
        strlen(info->prefix) > RELEASE_PREFIX_MAX)
        return false;
    struct span detail = SPAN_TEXT(answer->detail);
    span_to_string(id, sizeof id, span_take_until(&detail, ' '));
    return release_log_find(ca, info->prefix, id, &record) == CA_OK &&
           record.plan.state == RELEASE_STATE_PROMOTED;
}

/* Returns true if the machine's latest report announced a switch to a release. A bad release can
 * kill a machine before its regular report, `info`, shows that it is trying the release. However,
 * the machine always announces the switch beforehand in `answer`, the report of its NAME.release
 * consumer. */
static bool has_died_switching(const struct ca_consumer_info *info,
                               const struct ca_consumer_info *answer)
{
    return answer != NULL && answer->acked >= info->acked &&
           (answer->flags & (RELEASE_ANSWER_SWITCHING | RELEASE_ANSWER_BACK)) ==
               RELEASE_ANSWER_SWITCHING;
}

static bool is_gone(const void *owner, const struct ca_consumer_info *info)
{
    const struct search *search = owner;
    const struct machine_facts facts = machine_facts_of(search->states, &search->presence, info);
    const struct ca_consumer_info *answer = consumer_list_find_answer(&search->answers, info->name);
    bool was_in_trial = (info->flags & (CA_REPORT_TRYING | CA_REPORT_REVERTING)) != 0 ||
                        has_died_switching(info, answer);
    return machine_is_gone(&facts, search->states->rollout.seen_within_s, search->written_ns) &&
           (!was_in_trial || is_trial_promoted(search->ca, info, answer));
}

/* Returns true if a follower is counted although its last report is too old. */
static bool has_allowance(const struct consumer_states *states)
{
    const struct ca_consumer_info *info;
    struct rollout strict = {.seen_within_s = states->rollout.seen_within_s};
    for (size_t slot = 0; (info = consumer_states_counted(states, slot)) != NULL; slot++)
        if (info->prefix == NULL && !rollout_add(&strict, ROLLOUT_HAS, info->acked, states->now_ns))
            return true;
    return false;
}

static uint64_t ask_when_deferred(struct ca *ca)
{
    SCOPED(presence_map) presence = {0};
    presence_survey(&presence, ca, NULL, "-"); /* no watchers are needed */
    return presence.deferred_ns;
}

void gone_machines_ignore(struct consumer_states *states, struct ca *ca, const char *pattern,
                          uint64_t undone_ns)
{
    if (!rollout_needs_heartbeats(&states->rollout))
        return;
    struct search search = {.states = states, .ca = ca};
    search.written_ns = undone_ns != 0 ? undone_ns : find_written_ns(states, ca);
    machine_list_survey(&search.presence, states, ca, NULL, pattern);
    if (has_allowance(states))
        states->list.deferred_ns = ask_when_deferred(ca);
    if (consumer_list_read(&search.answers, ca, "*" RELEASE_CONSUMER_SUFFIX, 0) == CA_OK)
        consumer_states_ignore(states, ca, pattern, is_gone, &search);
    consumer_list_close(&search.answers);
    presence_map_close(&search.presence);
}
