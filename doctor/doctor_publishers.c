#include "doctor/doctor_publishers.h"

static void add_large(const struct unfinished *publish, struct doctor_findings *findings)
{
    doctor_findings_add(findings, FINDING_PUBLISH_UNFINISHED, DOCTOR_BAD, publish->prefix,
                        "run the same command again, or `changeagent release resume` if it had "
                        "stages; to undo it, run `changeagent rollback --large`",
                        "a large publish stopped halfway %llu s ago, so machines receive no "
                        "updates of this prefix",
                        (unsigned long long)publish->idle_s);
}

static void add_release(const struct unfinished *publish, struct doctor_findings *findings)
{
    doctor_findings_add(findings, FINDING_RELEASE_ABANDONED, DOCTOR_WARN, publish->prefix,
                        "continue it with `changeagent release resume`, or end it with "
                        "`changeagent release abort`",
                        "no command is running this release, and it has not advanced for %llu s",
                        (unsigned long long)publish->idle_s);
}

void doctor_judge_publishers(const struct unfinished_list *list, struct doctor_findings *findings)
{
    for (uint32_t i = 0; list != NULL && i < list->count; i++)
        if (list->at[i].is_lost)
            (list->at[i].is_large ? add_large : add_release)(&list->at[i], findings);
}
