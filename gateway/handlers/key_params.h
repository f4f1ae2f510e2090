/* key_params.h - reads and checks the parameters that the routes for keys share.
 *
 * If a check fails, the function sets an error reply and returns false. */
#ifndef GATEWAY_HANDLERS_KEY_PARAMS_H
#define GATEWAY_HANDLERS_KEY_PARAMS_H

#include "gateway/http/http_request.h"

/* Replies with 400 and a message that names the parameter. Always returns false. */
bool key_params_reject(struct http_request *request, enum param_name name, const char *reason);

/* Checks that the token may read all changes of a key or prefix. `what` describes the request in
 * the error message, for example "a watch". */
bool key_params_allow_all(struct http_request *request, struct span key_or_prefix,
                          const char *what);

/* Checks that the token may list the names of all keys under the request parameter `prefix`. */
bool key_params_allow_listing(struct http_request *request);

/* Checks that at most one of the parameters `key` and `prefix` is given, and that the token may
 * read all changes of the selected keys (see key_params_allow_all). */
bool key_params_allow_selection(struct http_request *request, const char *what);

/* Returns the parameter `key` if it is given, otherwise the parameter `prefix`, or "" if both are
 * absent. The string is borrowed. */
const char *key_params_selection(const struct params *params);

/* Reads a point in the log from two optional request parameters. The parameter selected by `name`
 * holds a change id or a time, and the parameter `history` holds the history id from an earlier
 * reply. The caller must have zeroed `point`. */
bool key_params_read_point(struct http_request *request, enum param_name name,
                           struct ca_point *point);

/* Parses the parameter `before` as a change id, and stores it in params.number[PARAM_BEFORE]. */
bool key_params_read_before(struct http_request *request);

#endif
