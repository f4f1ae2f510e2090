/* doctor_disasters.h - PURE: the checks of `changeagent doctor` for a cluster that has lost its
 * majority, a site or all its data. */
#ifndef DOCTOR_DOCTOR_DISASTERS_H
#define DOCTOR_DOCTOR_DISASTERS_H

#include "doctor/doctor_rules.h"

/* Returns true if the node is retired, which means that force-new-cluster was run at another site
 * and the cluster now continues there. */
bool doctor_is_retired(const struct doctor_node *node);

/* Returns true if the node has no data and is waiting to join a cluster, but cannot join because
 * none of the nodes that have data knows a leader. */
bool doctor_is_stranded(const struct doctor_facts *facts, const struct doctor_node *node);

/* Writes the advice `first` to `remedy`, followed by a fallback: how to recover the cluster from
 * the node with the most data. */
void doctor_advise_force(const struct doctor_facts *facts, const char *first,
                         char remedy[DOCTOR_REMEDY_MAX]);

/* Each of the following functions adds at most one finding. */
void doctor_judge_retired(const struct doctor_facts *facts, const struct doctor_node *node,
                          const char *subject, struct doctor_findings *findings);
void doctor_judge_no_leader(const struct doctor_facts *facts, struct doctor_findings *findings);
void doctor_judge_histories(const struct doctor_facts *facts, const char *cluster,
                            struct doctor_findings *findings);
void doctor_judge_empty(const struct doctor_facts *facts, const struct doctor_node *reference,
                        struct doctor_findings *findings);
void doctor_judge_expiry(const struct doctor_node *reference, struct doctor_findings *findings);

#endif
