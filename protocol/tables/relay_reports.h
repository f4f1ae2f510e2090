/* relay_reports.h - how the relay of an outbox tells operators that it needs them.
 *
 * It stores a failure as a named consumer of a prefix that no machine follows, and removes that
 * consumer when all is well. The flag CA_REPORT_UNHEALTHY means that rows are stuck or lost, and
 * not only parked. */
#ifndef PROTOCOL_TABLES_RELAY_REPORTS_H
#define PROTOCOL_TABLES_RELAY_REPORTS_H

#include <stdbool.h>
#include <string.h>

#define RELAY_REPORTS_PREFIX ".outbox/"

/* `prefix` is that of a consumer, or NULL. */
static inline bool relay_reports_has_prefix(const char *prefix)
{
    return prefix != NULL && strcmp(prefix, RELAY_REPORTS_PREFIX) == 0;
}

#endif
