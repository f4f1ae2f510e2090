/* listeners.h - the endpoints that clients connect to. */
#ifndef API_LISTENERS_H
#define API_LISTENERS_H

#include "api/core/process.h"

/* Checks the options and reads the key file. Returns ERR_CONFIG or an error of keys_read_file. */
MUST_USE enum err listeners_check(struct api *api);
/* Checks that the configured addresses belong to this machine. */
MUST_USE enum err listeners_check_addresses(const struct api *api);
/* Binds the endpoints. Returns ERR_CONFIG after printing the reason to stderr, or ERR_SYSTEM if an
 * endpoint is in use. */
MUST_USE enum err listeners_open(struct api *api, const struct frontend_handlers *handlers);
void listeners_close(struct api *api);
/* Returns true if a client with this public key may connect. `follows` is true for a connection to
 * the live stream. */
bool listeners_key_is_allowed(void *owner, const uint8_t key[KEY_SIZE], bool follows);
/* Checks a request from an unauthenticated client. Such a client may set validators only if the
 * endpoint is on loopback. */
struct refusal listeners_check_plain(const struct api *api, const struct message *message);
/* Ends the reads of clients whose certificates have expired. Call it periodically. */
void listeners_expire(struct api *api);
/* Returns the address of the live stream for this client: the authenticated (keyed) stream if the
 * request arrived at the keyed endpoint, and otherwise the plain stream. The string is borrowed. */
const char *listeners_stream_endpoint(const struct api *api, const struct frontend_route *route);

#endif
