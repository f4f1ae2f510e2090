/* consul_wire.h - the replies of the routes under /v1/: errors as plain text, and Consul's headers.
 *
 * A handler finds its parameters in request->consul. It may fail with http_reply_error,
 * http_request_fail or read_job_fail like any other handler. consul_wire_finish then translates the
 * gateway's status (left) to Consul's (right):
 *
 *   401              403 "ACL not found"
 *   403              403 "Permission denied: …"
 *   413              413 "… is too large: …"
 *   422              400
 *   404, 409, 410, 412, 503, 504, and any write with an unknown outcome    500
 *
 * Consul's replies have no trailing newline, so handlers finish their JSON with json_out_end, which
 * adds none. */
#ifndef GATEWAY_CONSUL_CONSUL_WIRE_H
#define GATEWAY_CONSUL_CONSUL_WIRE_H

#include "gateway/cluster/gateway.h"
#include "gateway/consul/layout.h"

/* Replaces the reply by this status and text, which are not translated. Returns HTTP_REPLY. */
enum http_next consul_wire_fail(struct http_request *request, enum http_status status,
                                const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Replies with status 501 and a message that `what` is not supported, which also lists the
 * supported APIs. Returns HTTP_REPLY. */
enum http_next consul_wire_unsupported(struct http_request *request, const char *what);

/* Replies `true` or `false`. */
void consul_wire_flag(struct http_request *request, bool flag);

/* Adds the headers X-Consul-Index, X-Consul-KnownLeader and X-Consul-LastContact. `contact_ms` is
 * how long the node has been without a leader, which is 0 for a linearizable read. Setting an error
 * reply afterwards removes these headers. */
void consul_wire_index(struct http_request *request, uint64_t index, bool knows_leader,
                       uint64_t contact_ms);

/* Parses the parameters into request->consul. Returns false if it has set an error or a redirect as
 * the reply. */
bool consul_wire_begin(struct http_request *request);

/* Converts an error reply to Consul's format, or indents a JSON reply if the request has ?pretty.
 * Called once, just before the reply is sent. */
void consul_wire_finish(struct http_request *request);

#endif
