/* consumer_name.h - PURE: chooses a consumer name for `sync` that its certificate permits. */
#ifndef CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H
#define CMD_CHANGEAGENT_SYNC_CONSUMER_NAME_H

#include <stdbool.h>

enum { CONSUMER_NAME_SIZE = 121 }; /* leaves room to append ".release" for staged releases */

/* Adapts a consumer name to a certificate. A client may only use consumer names that begin with the
 * name in its certificate, called CERTIFICATE below. `given` is SERVICE.HOST or
 * SERVICE.HOST.DOMAIN.
 *
 * If `given` is not permitted and one of the cases below applies, stores a permitted name in `name`
 * and returns true. Otherwise returns false.
 *
 * If CERTIFICATE is GROUP.HOST or HOST, with the same HOST as in `given`, the result is
 * CERTIFICATE.SERVICE. The suffix .SERVICE is omitted if the first component of CERTIFICATE equals
 * SERVICE.
 *
 * If the certificate is not named after the host, and `given` is the systemd unit's default
 * (`is_default`), the result is CERTIFICATE.HOST.SERVICE, where HOST includes any DOMAIN.
 *
 * If the appended components make the result too long, the result is truncated and ends in a
 * checksum. */
bool consumer_name_adapt(const char *given, bool is_default, const char *certificate,
                         char name[CONSUMER_NAME_SIZE]);

#endif
