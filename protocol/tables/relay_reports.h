/* relay_reports.h - how the relay of an outbox tells operators that it needs them.
 *
 * It is a named consumer of a prefix that no machine follows, and sends heartbeats. With a failure,
 * the flag CA_REPORT_UNHEALTHY means that rows are stuck or lost, and not only parked or late. */
#ifndef PROTOCOL_TABLES_RELAY_REPORTS_H
#define PROTOCOL_TABLES_RELAY_REPORTS_H

#include <stdbool.h>
#include <string.h>

#define RELAY_REPORTS_PREFIX ".outbox/"

/* The flag of a report that says that committed rows do not reach the log. It is CA_REPORT_TRYING,
 * which has no other meaning for a relay. */
enum { RELAY_REPORTS_LATE = 32 };

/* Each change that a relay writes has this header, with the id of its row in the outbox. */
#define OUTBOX_HEADER "outbox-id"

/* Older gateways count every consumer of the prefix above as a failed relay. This one has the form
 * of a release plan's key, whose watchers no older program counts as machines. */
#define RELAY_REPORTS_HEALTHY_PREFIX ".release/.outbox//plan"

/* `prefix` is that of a consumer, or NULL. */
static inline bool relay_reports_has_prefix(const char *prefix)
{
    return prefix != NULL && (strcmp(prefix, RELAY_REPORTS_PREFIX) == 0 ||
                              strcmp(prefix, RELAY_REPORTS_HEALTHY_PREFIX) == 0);
}

#endif
