/* ended_trials.h - finds the machines that may still run a release that has ended.
 *
 * A machine reports that it is reverting only after it has seen the end of the release. Until then,
 * only the release's stored plan (release_plan.h) shows that the release has ended. */
#ifndef DELIVERY_ROLLOUT_ENDED_TRIALS_H
#define DELIVERY_ROLLOUT_ENDED_TRIALS_H

#include "delivery/rollout/consumer_list.h"

/* Adds flags to the rows in `consumers`, which the caller has already read: CA_REPORT_REVERTING for
 * a machine that may still run an ended release, and CA_REPORT_TRYING for a machine that died in an
 * open release before it could report that it was trying the new version. Unless `prefix` is NULL,
 * only machines that can receive keys under `prefix` are considered. A plan that this client may
 * not read is skipped. Returns all other errors of ca_get_key and ca_consumer_page. */
enum ca_code ended_trials_mark(struct consumer_list *consumers, struct ca *ca, const char *prefix);

#endif
