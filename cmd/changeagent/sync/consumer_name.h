/* consumer_name.h - PURE: the name under which sync reports with a given certificate. */
#ifndef CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H
#define CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H

#include <stdbool.h>

enum { CONSUMER_NAME_SIZE = 121 }; /* leaves room for ".release" */

/* Adapts a consumer name to a certificate, which may only use names that begin with the
 * certificate's name. `given` is SERVICE.HOST or SERVICE.HOST.DOMAIN.
 *
 * If the certificate may not use `given` but is named after the same host, writes a permitted name
 * and returns true: GROUP.HOST.SERVICE for the certificate GROUP.HOST, or HOST.SERVICE for the
 * certificate HOST. If the certificate is not named after the host, and `given` is the systemd
 * unit's default, the name is CERTIFICATE.HOST.SERVICE. A name that is too long is truncated and
 * ends in a checksum. */
bool consumer_name_adapt(const char *given, bool is_default, const char *certificate,
                         char name[CONSUMER_NAME_SIZE]);

#endif
