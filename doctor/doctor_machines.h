/* doctor_machines.h - PURE: the checks of `changeagent doctor` for client machines that are, for
 * example, silent, failed or unhealthy. */
#ifndef DOCTOR_DOCTOR_MACHINES_H
#define DOCTOR_DOCTOR_MACHINES_H

#include "delivery/machines/machine_list.h"
#include "doctor/doctor_findings.h"

/* Groups the machines that are not MACHINE_OK by their state and the key prefix that they watch,
 * and adds a finding for each group. `list` may be NULL. */
void doctor_judge_machines(const struct machine_list *list, struct doctor_findings *findings);

#endif
