#include "cmd/changeagent/admin/doctor_findings.h"

#include <stdarg.h>
#include <stdio.h>

void doctor_findings_add(struct doctor_findings *findings, enum doctor_level level,
                         const char *subject, const char *remedy, const char *format, ...)
{
    va_list list;
    if (level > findings->worst)
        findings->worst = level;
    if (findings->count == DOCTOR_FINDINGS_MAX)
        return;
    struct doctor_finding *finding = &findings->at[findings->count++];
    finding->level = level;
    finding->remedy = remedy;
    snprintf(finding->subject, sizeof finding->subject, "%s", subject);
    va_start(list, format);
    vsnprintf(finding->text, sizeof finding->text, format, list);
    va_end(list);
}
