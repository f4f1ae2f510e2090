/* consumer_name.h - PURE: the name under which sync reports with a given certificate. */
#ifndef CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H
#define CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H

#include <stdbool.h>

enum { CONSUMER_NAME_SIZE = 121 }; /* leaves room for ".release" */

/* A certificate owns only the names that begin with its own. If it does not own `given`, which is
 * SERVICE.HOST or SERVICE.HOST.DOMAIN, but is named after that host, writes a name that it owns and
 * returns true: GROUP.HOST.SERVICE for a certificate GROUP.HOST, and HOST.SERVICE for HOST. If
 * `given` is the default of the unit, any other certificate gives CERTIFICATE.HOST.SERVICE. A name
 * that would be too long ends in a checksum instead. */
bool consumer_name_adapt(const char *given, bool is_default, const char *certificate,
                         char name[CONSUMER_NAME_SIZE]);

#endif
