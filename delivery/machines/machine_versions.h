/* machine_versions.h - finds the version that each machine runs. */
#ifndef DELIVERY_MACHINES_MACHINE_VERSIONS_H
#define DELIVERY_MACHINES_MACHINE_VERSIONS_H

#include "delivery/machines/machine_list.h"

/* Sets `version`, `message` and `release` of the selected machines. Each version is looked up once,
 * for a few seconds in total: first for the prefixes whose machines are not ok, and for large ones
 * before small ones. What this client may not read stays unknown. Returns the number of machines
 * for which there was no time. */
size_t machine_versions_read(struct machine_list *list, struct ca *ca,
                             const struct machine_selection *selection);

#endif
