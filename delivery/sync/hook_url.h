/* hook_url.h - a hook that is an HTTP request instead of a command, for images without a shell.
 *
 * The static program has no libcurl, and only the status of the response matters. So there is no
 * TLS and no proxy, and redirects are not followed. */
#ifndef DELIVERY_SYNC_HOOK_URL_H
#define DELIVERY_SYNC_HOOK_URL_H

#include "delivery/sync/hook.h"

/* Returns true if `command`, which may be NULL, begins with http:// or https://. */
bool hook_url_is_meant(const char *command);

/* Returns true for http://HOST[:PORT][/PATH] with at most 2048 printable ASCII characters. */
bool hook_url_is_valid(const char *command);

/* Like hook_run. The hook succeeds if the HTTP status is 2xx. As in a Kubernetes probe, a GET also
 * succeeds with 3xx. */
MUST_USE enum err hook_url_run(const struct hook *hook, const struct hook_call *call,
                               struct failure *failure);

#endif
