/* session_record.h - PURE: the settings of a session, and which tokens may use it.
 *
 * The record is the value of `_consul/session/ID`. It is a JSON object with Consul's fields and the
 * name of the token that created the session. A record never changes. */
#ifndef GATEWAY_CONSUL_SESSION_RECORD_H
#define GATEWAY_CONSUL_SESSION_RECORD_H

#include "common/json_out.h"
#include "gateway/http/tokens.h"

enum { SESSION_WRONG_MAX = 256, SESSION_NAME_MAX = 4096 };

/* Builds a session record from a request body, which may be empty, and appends it to `record`. The
 * session belongs to `node` unless the body names another node. On failure, writes the error
 * message for the client into `wrong`, and returns ERR_BAD_REQUEST for a malformed body, ERR_CONFIG
 * for an invalid setting, ERR_LIMIT for a name that is too long, or ERR_UNSUPPORTED for a health
 * check other than serfHealth. */
MUST_USE enum err session_record_encode(struct span body, const char *node,
                                        const struct rights *rights, struct bytes *record,
                                        char wrong[SESSION_WRONG_MAX]);

/* Returns true if a token may see, renew and use the session. The token must either have the same
 * name as the token that created the session, or have permission to write everything. `rights` is
 * NULL if the gateway does not use tokens. */
bool session_record_allows(struct span record, const struct rights *rights);

struct session_terms {
    /* How long the session lasts without a renewal, or 0 if the session never expires. */
    uint64_t life_s;
    /* Consul's lock delay: after the session ends, the keys that it had locked cannot be locked
     * again for this many seconds. */
    uint64_t delay_s;
    bool deletes; /* when the session ends, its locked keys are deleted instead of unlocked */
};

struct session_terms session_record_terms(struct span record);

/* Writes the session as an item of an array. `change_id` is the id of the change that wrote the
 * record. */
void session_record_write(struct json_out *json, struct span id, struct span record,
                          uint64_t change_id);

/* Returns true if `name` is a valid node name for a session. */
bool session_record_is_node_name(struct span name);

/* Returns true if the session belongs to the node `name`. The comparison ignores case. */
bool session_record_has_node(struct span record, struct span name);

#endif
