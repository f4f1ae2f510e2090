#include "doctor/doctor_machines.h"

#include <inttypes.h>
#include <stdio.h>

enum { TEXT_SIZE = 512 };

static const char *const remedies[] = {
    [MACHINE_SILENT] = "start them, or remove retired ones with `changeagent consumer remove`",
    [MACHINE_FAILED] = "correct or roll back the change, or repair the machines",
    [MACHINE_UNHEALTHY] = "repair the service, or roll back the change that has broken it",
    [MACHINE_EDITED] = "publish the edits, because the next version removes them",
    [MACHINE_UNKNOWN] = "try again when all members reply",
};

/* The prefix becomes part of a command, and a machine has chosen it. */
static bool is_plain(const char *prefix)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    size_t size = strspn(prefix, plain);
    return size > 0 && size <= 128 && prefix[size] == '\0' && prefix[0] != '-';
}

static void describe_failure(const struct machine_group *group, const struct machine *first,
                             char text[TEXT_SIZE])
{
    const struct ca_consumer_info *report = first->facts.report;
    uint64_t count = group->counts[MACHINE_FAILED];
    snprintf(text, TEXT_SIZE, "%s a failure; %s failed at change %" PRIu64,
             count == 1 ? "reports" : "report", report->name, report->failed_at);
}

static void describe_state(const struct machine_group *group, const struct machine *first,
                           char text[TEXT_SIZE])
{
    SCOPED(bytes) detail = {0};
    uint64_t count = group->counts[first->state];
    char more[40] = "";
    if (count > 1)
        snprintf(more, sizeof more, " and %" PRIu64 " more", count - 1);
    machine_state_explain(&first->facts, &detail);
    const char *verb = first->state == MACHINE_FAILED ? (count == 1 ? "has" : "have")
                                                      : (count == 1 ? "is" : "are");
    if (detail.size == 0)
        snprintf(text, TEXT_SIZE, "%s %s: %s%s", verb, machine_state_name(first->state),
                 first->facts.report->name, more);
    else
        snprintf(text, TEXT_SIZE, "%s %s: %s (%.*s)%s", verb, machine_state_name(first->state),
                 first->facts.report->name, (int)min_u64(detail.size, 300),
                 (const char *)detail.data, more);
}

static void add_finding(const struct machine_group *group, const struct machine *first,
                        struct doctor_findings *findings)
{
    const char *prefix = group->prefix;
    bool is_warning = first->state < COUNT_OF(remedies);
    char text[TEXT_SIZE], remedy[DOCTOR_REMEDY_MAX] = "";
    if (is_warning)
        snprintf(remedy, sizeof remedy, "`changeagent machines%s%s --state %s` lists them; %s",
                 is_plain(prefix) ? " --prefix " : "", is_plain(prefix) ? prefix : "",
                 machine_state_name(first->state), remedies[first->state]);
    if (first->state == MACHINE_FAILED && first->facts.contact.processes < 2)
        describe_failure(group, first, text);
    else
        describe_state(group, first, text);
    doctor_findings_add(
        findings, FINDING_MACHINES_SILENT + first->state, is_warning ? DOCTOR_WARN : DOCTOR_OK,
        prefix[0] != '\0' ? prefix : "all keys", remedy, "%" PRIu64 " of %" PRIu64 " machine%s %s",
        group->counts[first->state], group->total, group->total == 1 ? "" : "s", text);
}

void doctor_judge_machines(const struct machine_list *list, struct doctor_findings *findings)
{
    if (list == NULL)
        return;
    uint8_t *reported = bytes_zeroed(list->group_count + 1, 1); /* a bit for each state */
    for (const struct machine *machine = list->at;
         machine < list->at + list->count && machine->state != MACHINE_OK; machine++) {
        if ((reported[machine->group] >> machine->state & 1) == 0)
            add_finding(&list->groups[machine->group], machine, findings);
        reported[machine->group] |= 1U << machine->state;
    }
    bytes_free(reported);
}
