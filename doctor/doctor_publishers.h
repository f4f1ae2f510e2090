/* doctor_publishers.h - PURE: the rules of doctor for publishes that have lost their publisher. */
#ifndef DOCTOR_DOCTOR_PUBLISHERS_H
#define DOCTOR_DOCTOR_PUBLISHERS_H

#include "doctor/doctor_findings.h"
#include "delivery/release/unfinished.h"

/* Adds a finding for each publish that has lost its publisher. `list` may be NULL. */
void doctor_judge_publishers(const struct unfinished_list *list, struct doctor_findings *findings);

#endif
