/* doctor_positions.h - PURE: the findings about followers whose position is from before a restore
 * or failover. There can be thousands, so each finding names as many as it has room for. */
#ifndef DOCTOR_DOCTOR_POSITIONS_H
#define DOCTOR_DOCTOR_POSITIONS_H

#include "client/operate.h"
#include "doctor/doctor_findings.h"

/* Adds the finding with their number, the remedy and the first names. Returns the index of the
 * first consumer that it has not looked at. `consumers` may be NULL. */
uint32_t doctor_judge_old_positions(const struct ca_consumer_page *consumers,
                                    struct doctor_findings *findings);

/* Adds findings with the remaining names, from the index `next` on, while there is room. */
void doctor_name_old_positions(const struct ca_consumer_page *consumers, uint32_t next,
                               struct doctor_findings *findings);

#endif
