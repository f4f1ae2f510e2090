/* doctor_machines.h - PURE: the rules of doctor for machines that are not ok. */
#ifndef DOCTOR_DOCTOR_MACHINES_H
#define DOCTOR_DOCTOR_MACHINES_H

#include "delivery/machines/machine_list.h"
#include "doctor/doctor_findings.h"

/* Adds a finding for each state and prefix. `list` may be NULL. */
void doctor_judge_machines(const struct machine_list *list, struct doctor_findings *findings);

#endif
