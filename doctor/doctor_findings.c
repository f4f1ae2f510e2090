#include "doctor/doctor_findings.h"

#include <stdarg.h>
#include <stdio.h>

const char *doctor_level_name(enum doctor_level level)
{
    static const char *const names[] = {"ok", "warn", "bad"};
    return names[level];
}

static const char *const kind_names[] = {
#define ALERT(id, name) #name,
#define NOTE(id, name)  #name,
#include "doctor/finding_kinds.def"
#undef ALERT
#undef NOTE
};

void doctor_write_finding(const struct doctor_finding *finding, struct json_out *json)
{
    json_out_begin(json, NULL, '{');
    json_out_string(json, "level", doctor_level_name(finding->level));
    json_out_string(json, "subject", finding->subject);
    json_out_string(json, "text", finding->text);
    json_out_string(json, "remedy", finding->remedy);
    json_out_string(json, "kind", kind_names[finding->kind]);
    if (finding->is_repetition)
        json_out_flag(json, "repetition", true);
    json_out_end(json, '}');
}

void doctor_findings_add(struct doctor_findings *findings, enum finding_kind kind,
                         enum doctor_level level, const char *subject, const char *remedy,
                         const char *format, ...)
{
    va_list list;
    findings->kind_counts[kind]++;
    if (level > findings->worst)
        findings->worst = level;
    if (findings->count == DOCTOR_FINDINGS_MAX)
        return;
    struct doctor_finding *finding = &findings->at[findings->count++];
    finding->kind = kind;
    finding->level = level;
    finding->headline[0] = '\0';
    finding->is_repetition = finding->is_outage = false;
    snprintf(finding->remedy, sizeof finding->remedy, "%s", remedy);
    snprintf(finding->subject, sizeof finding->subject, "%s", subject);
    va_start(list, format);
    vsnprintf(finding->text, sizeof finding->text, format, list);
    va_end(list);
}
