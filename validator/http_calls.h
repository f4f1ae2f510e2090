/* http_calls.h - requests to validators, with libcurl on the event loop of the process.
 *
 * Redirects and proxies are disabled. Link-local addresses are rejected, because cloud metadata
 * services use them. What a reply means for a put is decided in judge.h. */
#ifndef VALIDATOR_HTTP_CALLS_H
#define VALIDATOR_HTTP_CALLS_H

#include "common/loop.h"
#include "validator/judge.h"

#include <sys/socket.h>

struct http_calls;

/* Receives the result of an HTTP request. `detail` is as for judge_on_reply(). `cause` is libcurl's
 * message about a failure, or empty; it may contain addresses, so it is only for the log. `detail`
 * and `cause` are borrowed. */
typedef void http_calls_result(void *owner, const struct judge_call *call, enum judge_reply reply,
                               struct span detail, const char *cause);

/* If `ca_file` is NULL, the system's CA certificates are used. Returns ERR_NOMEM or ERR_SYSTEM on
 * failure. */
MUST_USE enum err http_calls_open(struct http_calls **gives, struct loop *loop, const char *ca_file,
                                  http_calls_result *result, void *owner);
void http_calls_close(struct http_calls **takes);

/* Sends a request. `bearer` may be NULL. The result callback may run before this function
 * returns. */
void http_calls_send(struct http_calls *calls, const struct judge_call *call,
                     const struct validator *validator, const char *bearer, struct span body);

/* Maps the HTTP status of a reply to acceptance, rejection or failure. */
enum judge_reply http_calls_meaning(long status);

/* Returns true if connections to this address are forbidden. */
bool http_calls_is_forbidden(const struct sockaddr *address);

#endif
