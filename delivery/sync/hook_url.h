/* hook_url.h - a hook that is an HTTP request instead of a command, for container images without a
 * shell.
 *
 * This is a minimal HTTP client, because the statically linked build has no libcurl, and only the
 * status code of the response matters. It supports neither TLS nor proxies, and does not follow
 * redirects. */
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
