#include "delivery/machines/gone_machines.h"

#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/machines/machine_list.h"
#include "delivery/release/release_log.h"

#include <stdio.h>

struct search {
    const struct consumer_states *states;
    struct ca *ca;
    struct presence_map presence;
    uint64_t written_ns;
};

/* A publish that is retried waits for a later id than the one that it has written. */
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

/* The last answer of a machine names the release whose trial it was in. */
static bool is_trial_promoted(struct ca *ca, const struct ca_consumer_info *info)
{
    SCOPED(consumer_list) answers = {0};
    SCOPED(release_record) record = {0};
    char name[RELEASE_NAME_SIZE + sizeof RELEASE_CONSUMER_SUFFIX], id[sizeof record.plan.id];
    snprintf(name, sizeof name, "%s" RELEASE_CONSUMER_SUFFIX, info->name);
    if (strlen(info->prefix) > RELEASE_PREFIX_MAX ||
        consumer_list_read(&answers, ca, name, 0) != CA_OK || answers.all.count != 1 ||
        answers.all.at[0].detail == NULL || answers.all.at[0].failure != NULL)
        return false;
    struct span detail = SPAN_TEXT(answers.all.at[0].detail);
    span_to_string(id, sizeof id, span_take_until(&detail, ' '));
    return release_log_find(ca, info->prefix, id, &record) == CA_OK &&
           record.plan.state == RELEASE_STATE_PROMOTED;
}

static bool is_gone(const void *owner, const struct ca_consumer_info *info)
{
    const struct search *search = owner;
    const struct machine_facts facts = machine_facts_of(search->states, &search->presence, info);
    uint64_t within_s = search->states->rollout.seen_within_s;
    return machine_is_gone(&facts, within_s, search->written_ns, false) ||
           (machine_is_gone(&facts, within_s, search->written_ns, true) &&
            is_trial_promoted(search->ca, info));
}

void gone_machines_ignore(struct consumer_states *states, struct ca *ca, const char *pattern,
                          uint64_t undone_ns)
{
    if (!rollout_needs_heartbeats(&states->rollout))
        return;
    struct search search = {.states = states, .ca = ca};
    search.written_ns = undone_ns != 0 ? undone_ns : find_written_ns(states, ca);
    machine_list_survey(&search.presence, states, ca, NULL, pattern);
    consumer_states_ignore(states, ca, pattern, is_gone, &search);
    presence_map_close(&search.presence);
}
