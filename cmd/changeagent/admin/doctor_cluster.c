/* doctor_cluster.c - what the members say of the cluster as a whole. */
#include "cmd/changeagent/admin/doctor_rules.h"

#include "cmd/changeagent/status_counter.h"
#include "protocol/tables/settings.h"

#include <stdio.h>
#include <string.h>

enum { SILENT_MS = 5000 }; /* a member that the leader has not heard for so long is down */

/* ---- members --------------------------------------------------------------------------------- */

/* A node that does not reply is known by its endpoint alone. */
static bool is_listed(const struct doctor_facts *facts, const struct ca_member *member)
{
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct doctor_node *node = &facts->nodes[i];
        if (node->code == CA_OK ? strcmp(node->status.node, member->node) == 0
                                : strcmp(node->endpoint, member->api) == 0)
            return true;
    }
    return false;
}

/* Members of a fixed list have no names; their nodes do. */
static const char *name_of(const struct doctor_facts *facts, const struct ca_member *member)
{
    if (member->name[0] != '\0')
        return member->name;
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct ca_status *status = &facts->nodes[i].status;
        if (facts->nodes[i].code == CA_OK && strcmp(status->node, member->node) == 0)
            return status->name;
    }
    return member->api[0] != '\0' ? member->api : member->peer;
}

static bool is_down(const struct ca_member *member)
{
    return member->has_progress && !member->leader && member->silent_ms > SILENT_MS;
}

static void judge_members(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    const struct ca_members *members = facts->members;
    uint32_t voters = 0, down = 0;
    for (uint32_t i = 0; members != NULL && i < members->count; i++) {
        const struct ca_member *member = &members->at[i];
        const char *name = name_of(facts, member);
        if (strcmp(member->role, "none") == 0)
            continue;
        bool votes = strcmp(member->role, "voter") == 0;
        voters += votes;
        down += votes && is_down(member);
        if (is_down(member))
            doctor_findings_add(findings, DOCTOR_BAD, name,
                                "start it; if it is lost for good, `changeagent member remove`",
                                "the leader has not heard from it for %llu s",
                                (unsigned long long)member->silent_ms / 1000);
        else if (!is_listed(facts, member) && member->api[0] != '\0')
            doctor_findings_add(findings, DOCTOR_WARN, name,
                                "add its address, so that clients survive the loss of the others",
                                "is a member, but --endpoints does not name %.120s", member->api);
    }
    if (voters == 2 || (voters > 2 && down > 0 && voters - down == voters / 2 + 1))
        doctor_findings_add(findings, DOCTOR_WARN, "cluster",
                            voters == 2 ? "add a third one" : "bring back who is down",
                            "%u of %u voters are up: if one more stops, nothing can be written",
                            voters - down, voters);
    if (members != NULL && !members->done && members->waits_for[0] != '\0')
        doctor_findings_add(findings, DOCTOR_WARN, "cluster",
                            "help it, or give it up with `changeagent member cancel`",
                            "a change of the members waits for %.300s", members->waits_for);
}

/* ---- validators ------------------------------------------------------------------------------ */

/* The leader asks them, so it knows who does not reply. */
static void judge_validators(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    char up[80], failed[80];
    for (uint32_t i = 0; facts->validators != NULL && i < facts->validators->count; i++) {
        const struct ca_validator *validator = &facts->validators->at[i];
        snprintf(up, sizeof up, "validator.%s.up", validator->name);
        snprintf(failed, sizeof failed, "validator.%s.failed", validator->name);
        for (uint32_t j = 0; j < facts->count; j++) {
            const struct ca_status *status = &facts->nodes[j].status;
            if (facts->nodes[j].code != CA_OK || strcmp(status->role, "leader") != 0 ||
                status_counter(status, "consensus", failed) == 0 ||
                status_counter(status, "consensus", up) != 0)
                continue;
            doctor_findings_add(findings, validator->accepts_on_failure ? DOCTOR_WARN : DOCTOR_BAD,
                                validator->name,
                                "start it, or give it up with `changeagent validator remove`",
                                "this validator does not reply at %.200s: %s", validator->url,
                                validator->accepts_on_failure ? "puts pass without it"
                                                              : "puts that need it are refused");
        }
    }
}

/* ---- what holds the log ---------------------------------------------------------------------- */

static uint64_t setting(const struct ca_settings *settings, const char *name)
{
    for (uint32_t i = 0; settings != NULL && i < settings->count; i++)
        if (strcmp(settings->at[i].name, name) == 0)
            return settings->at[i].value;
    return 0;
}

static void judge_holders(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    for (uint32_t i = 0; facts->holders != NULL && i < facts->holders->count; i++) {
        const struct ca_holder *holder = &facts->holders->at[i];
        if (holder->from < facts->holders->first_id)
            doctor_findings_add(
                findings, DOCTOR_BAD, holder->name,
                "take these changes from a backup or archive, then set the holder anew",
                "needs changes from id %llu on, and the log begins at %llu",
                (unsigned long long)holder->from, (unsigned long long)facts->holders->first_id);
    }
}

static void judge_consumers(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    const struct ca_consumers *consumers = facts->consumers;
    for (uint32_t i = 0; consumers != NULL && i < consumers->count; i++)
        if (consumers->at[i].position + 1 < consumers->first_id)
            doctor_findings_add(
                findings, DOCTOR_BAD, consumers->at[i].name,
                "take these changes from a backup or archive, then `changeagent consumer set`; "
                "--for keeps them next time",
                "is at change %llu, and the log begins at %llu",
                (unsigned long long)consumers->at[i].position,
                (unsigned long long)consumers->first_id);
}

static void judge_retention(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    bool limited = setting(facts->settings, "retention.max_bytes") > 0 ||
                   setting(facts->settings, "retention.min_records") > 0 ||
                   setting(facts->settings, "retention.min_age_s") > 0;
    if (facts->settings != NULL && !limited)
        doctor_findings_add(findings, DOCTOR_OK, "cluster", "",
                            "keeps every change; retention.max_bytes would limit the disk");
}

/* The leader raises the level when no member is older than that. */
static void judge_feature_level(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    uint64_t level = setting(facts->settings, "cluster.feature_level");
    if (level > 0 && level < SETTINGS_FEATURE_LEVEL)
        doctor_findings_add(findings, DOCTOR_WARN, "cluster",
                            "upgrade all members, or remove those that are gone",
                            "a member is older or down, so cluster.feature_level stays at %llu",
                            (unsigned long long)level);
}

void doctor_judge_cluster(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    judge_members(facts, findings);
    judge_validators(facts, findings);
    judge_holders(facts, findings);
    judge_consumers(facts, findings);
    judge_retention(facts, findings);
    judge_feature_level(facts, findings);
}
