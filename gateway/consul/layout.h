/* layout.h - PURE: how Consul's entries and sessions are stored in keys and headers.
 *
 *   _consul/session/ID   the settings of a session
 *   _consul/alive/ID     exists until the session expires or is destroyed
 *   _consul/held/ID/H    the name of a key locked by the session; H is a hash of that name
 *   _consul/delay/H      exists during the lock delay of the key with hash H */
#ifndef GATEWAY_CONSUL_LAYOUT_H
#define GATEWAY_CONSUL_LAYOUT_H

#include "client/changeagent.h"
#include "common/json_out.h"

#define CONSUL_ROOT           "_consul/"
#define CONSUL_SESSION_PREFIX CONSUL_ROOT "session/"
#define CONSUL_ALIVE_PREFIX   CONSUL_ROOT "alive/"
#define CONSUL_HELD_PREFIX    CONSUL_ROOT "held/"
#define CONSUL_DELAY_PREFIX   CONSUL_ROOT "delay/"

/* The headers that store Consul's fields. Numbers are decimal, and an absent header stands for
 * 0. */
#define CONSUL_CREATED_HEADER "consul-created" /* a change id, not a Consul index */
#define CONSUL_FLAGS_HEADER   "flags"
#define CONSUL_LOCKS_HEADER   "consul-locks"
#define CONSUL_SESSION_HEADER "consul-session"

enum { CONSUL_ID_SIZE = 36, CONSUL_NAME_MAX = 128 };

/* Returns Consul's index for a change id. Id 0, which stands for no change, has index 1. */
static inline uint64_t consul_index_of(uint64_t id)
{
    return id + 1;
}

/* Returns true for the internal keys that store sessions and releases. The Consul API (/v1/) does
 * not let clients read or write these keys. */
bool consul_key_is_hidden(struct span key);

/* True for a UUID in its usual form, in upper or lower case. */
bool consul_id_is_valid(struct span id);

/* Each function writes a key or prefix to `name` as a string, and returns `name`. `id` has at most
 * CONSUL_ID_SIZE bytes. */
const char *consul_session_key(struct span id, char name[CONSUL_NAME_MAX]);
const char *consul_alive_key(struct span id, char name[CONSUL_NAME_MAX]);
const char *consul_held_prefix(struct span id, char name[CONSUL_NAME_MAX]);
const char *consul_held_key(struct span id, struct span key, char name[CONSUL_NAME_MAX]);
const char *consul_delay_key(struct span key, char name[CONSUL_NAME_MAX]);

/* A key as Consul's clients see it. Its spans are borrowed. */
struct consul_entry {
    struct span key, value;
    struct span session; /* empty, or a valid ID */
    uint64_t flags, lock_index, create_index, modify_index;
};

/* Converts the newest change of a key to an entry. A malformed header counts as absent. The session
 * in the header may no longer hold the lock, so the caller must clear `session` if the key named by
 * consul_held_key does not exist. */
struct consul_entry consul_entry_of_row(const struct ca_row *row);

/* Writes an entry as an object. An empty value is null, and an empty session is omitted. */
void consul_entry_write(struct json_out *json, const char *name, const struct consul_entry *entry);

#endif
