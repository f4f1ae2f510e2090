#include "doctor/doctor_machines.h"

#include <inttypes.h>
#include <stdio.h>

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

static void add_finding(const struct machine_group *group, const struct machine *first,
                        struct doctor_findings *findings)
{
    SCOPED(bytes) detail = {0};
    const char *state = machine_state_name(first->state), *prefix = group->prefix;
    uint64_t count = group->counts[first->state];
    bool is_warning = first->state < COUNT_OF(remedies);
    char command[200], remedy[DOCTOR_REMEDY_MAX] = "", more[40] = "";
    snprintf(command, sizeof command, "changeagent machines%s%s --state %s",
             is_plain(prefix) ? " --prefix " : "", is_plain(prefix) ? prefix : "", state);
    if (is_warning)
        snprintf(remedy, sizeof remedy, "`%s` lists them; %s", command, remedies[first->state]);
    if (count > 1)
        snprintf(more, sizeof more, " and %" PRIu64 " more", count - 1);
    machine_state_explain(&first->facts, &detail);
    const char *verb = first->state == MACHINE_FAILED ? (count == 1 ? "has" : "have")
                                                      : (count == 1 ? "is" : "are");
    doctor_findings_add(
        findings, FINDING_MACHINES_SILENT + first->state, is_warning ? DOCTOR_WARN : DOCTOR_OK,
        prefix[0] != '\0' ? prefix : "all keys", remedy,
        "%" PRIu64 " of %" PRIu64 " machine%s %s %s: %s%s%.*s%s%s", count, group->total,
        group->total == 1 ? "" : "s", verb, state, first->facts.report->name,
        detail.size > 0 ? " (" : "", (int)min_u64(detail.size, 300),
        detail.size > 0 ? (const char *)detail.data : "", detail.size > 0 ? ")" : "", more);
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
