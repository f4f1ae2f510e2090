/* doctor_publishers.h - PURE: the checks of `changeagent doctor` for unfinished publishes whose
 * publishing process is gone. */
#ifndef DOCTOR_DOCTOR_PUBLISHERS_H
#define DOCTOR_DOCTOR_PUBLISHERS_H

#include "doctor/doctor_findings.h"
#include "delivery/release/unfinished.h"

/* Adds a finding for each abandoned publish. `list` may be NULL. */
void doctor_judge_publishers(const struct unfinished_list *list, struct doctor_findings *findings);

#endif
