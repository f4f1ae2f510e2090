/* machine_versions.h - finds the version that each machine runs. */
#ifndef DELIVERY_MACHINES_MACHINE_VERSIONS_H
#define DELIVERY_MACHINES_MACHINE_VERSIONS_H

#include "delivery/machines/machine_list.h"

/* Sets `version`, `message` and `release` of the selected machines. Each version is looked up once,
 * and the whole search is limited to a few seconds. Prefixes with machines that are not in the
 * state `ok` are searched first, and larger prefixes before smaller ones. A field stays unknown if
 * this client may not read it. Returns the number of machines that were skipped because time ran
 * out. */
size_t machine_versions_read(struct machine_list *list, struct ca *ca,
                             const struct machine_selection *selection);

#endif
