/* doctor_findings.h - what the verb doctor has found, for the files that judge. */
#ifndef CMD_CHANGEAGENT_ADMIN_DOCTOR_FINDINGS_H
#define CMD_CHANGEAGENT_ADMIN_DOCTOR_FINDINGS_H

#include <stdint.h>

enum doctor_level { DOCTOR_OK, DOCTOR_WARN, DOCTOR_BAD };

struct doctor_finding {
    enum doctor_level level;
    char subject[160]; /* a node, or "cluster" */
    char text[600];
    const char *remedy; /* empty with DOCTOR_OK */
};

enum { DOCTOR_FINDINGS_MAX = 128 };

/* Zeroed at first. What does not fit is left out, but counts for the worst level. */
struct doctor_findings {
    struct doctor_finding at[DOCTOR_FINDINGS_MAX];
    uint32_t count;
    enum doctor_level worst;
};

/* Keeps the pointer to the remedy. */
void doctor_findings_add(struct doctor_findings *findings, enum doctor_level level,
                         const char *subject, const char *remedy, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

#endif
