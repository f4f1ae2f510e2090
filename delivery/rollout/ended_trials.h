/* ended_trials.h - finds the machines that may still run a release that has ended.
 *
 * A machine reports that it is reverting only after it has seen the end of the release. Until then,
 * only the plan shows it. */
#ifndef DELIVERY_ROLLOUT_ENDED_TRIALS_H
#define DELIVERY_ROLLOUT_ENDED_TRIALS_H

#include "delivery/rollout/consumer_list.h"

/* Sets CA_REPORT_REVERTING in their rows, which were read before this call, and CA_REPORT_TRYING
 * for a machine that has died in an open release before it could report that. Unless `prefix` is
 * NULL, it considers only the machines that can receive keys under it. A plan that this client may
 * not read changes nothing. Returns the other errors of ca_get_key and ca_consumer_page. */
enum ca_code ended_trials_mark(struct consumer_list *consumers, struct ca *ca, const char *prefix);

#endif
