/* machine_versions.h - finds the version that each machine runs. */
#ifndef DELIVERY_MACHINES_MACHINE_VERSIONS_H
#define DELIVERY_MACHINES_MACHINE_VERSIONS_H

#include "delivery/machines/machine_list.h"

/* Sets `version`, `message` and `release` of the machines in `states` (0: all). Each version is
 * looked up once, for a few seconds in total, and first for the prefixes whose machines are not ok.
 * What this client may not read, or what cannot be found in that time, stays unknown. */
void machine_versions_read(struct machine_list *list, struct ca *ca, uint32_t states);

#endif
