#include "discovery/join.h"

#include "common/keys.h"
#include "common/endpoint.h"
#include "protocol/wire.h"

#include <stdio.h>

enum { REPLACE_SILENT_MS = 5000 };

const char join_removed_reason[] =
    "an operator: this server was removed; `changeagent member add` brings it back, and so does a "
    "restart with --rejoin=yes or --join";

static const char replaced_reason[] =
    "an operator: this server was removed, and a member with the same name and another key has "
    "replaced it; stop this server, or remove that member and restart this server";

static const char namesake_reason[] =
    "the member with the same name and another key to be silent for 5 s, so that it can replace it";

void join_begin(struct join *join, const char *bootstrap, const char *name)
{
    *join = (struct join){0};
    snprintf(join->bootstrap, sizeof join->bootstrap, "%s", bootstrap);
    snprintf(join->name, sizeof join->name, "%s", name);
    for (char *at = join->name; *at != '\0'; at++)
        if ((unsigned char)*at <= ' ' || *at == 0x7f)
            *at = '_';
}

/* ---- the own address ------------------------------------------------------------------------ */

static enum err refuse(struct join *join, const char *reason)
{
    join->state = JOIN_REFUSED;
    snprintf(join->reason, sizeof join->reason, "%s", reason);
    return ERR_CONFIG;
}

enum err join_set_self(struct join *join, struct span self, uint64_t incarnation, const char *local)
{
    struct found_server parsed;
    const char *reason;
    char endpoint[SERVER_ADDRESS_MAX], host[ADDRESS_HOST_MAX], port[8],
        text[FOUND_SERVER_MAX + 128];
    if (!found_server_parse(self, &parsed, &reason) || parsed.endpoint_size == self.size)
        return refuse(join, "consensus/advertise: set it to the address tcp://HOST:PORT where "
                            "other servers reach this one");
    snprintf(endpoint, sizeof endpoint, "%.*s", (int)parsed.endpoint_size, parsed.text);
    if (!probe_split(endpoint, host, port))
        return refuse(join, "consensus/advertise: write an address tcp://HOST:PORT");
    if (probe_is_wildcard(endpoint) && local[0] == '\0')
        return refuse(join, "consensus/advertise: there is no route to the bootstrap node, so the "
                            "address of this node cannot be detected; set it");
    if (probe_is_wildcard(endpoint))
        server_address_print(local, port, endpoint);
    if (probe_is_loopback(endpoint) && !probe_is_loopback(join->bootstrap))
        return refuse(join, "consensus/listen and advertise: only this machine can reach the "
                            "address, but the cluster is on another one; set consensus/listen "
                            "to an address that its servers reach");
    snprintf(text, sizeof text, "%s%s", endpoint, parsed.text + parsed.endpoint_size);
    if (!found_server_parse(SPAN_TEXT(text), &join->self, &reason))
        return refuse(join, reason);
    join->incarnation = incarnation;
    if (join->state == JOIN_UNKNOWN)
        join->state = JOIN_REQUESTING;
    return ERR_NONE;
}

/* ---- requests ------------------------------------------------------------------------------- */

static const char *own_key(const struct join *join)
{
    return join->self.text + join->self.endpoint_size + 1;
}

/* A member that has just stopped would otherwise remain a voter beside its successor. */
static bool awaits_namesake(const struct join *join)
{
    return join->namesake.is_listed && !join->namesake.is_running && !join->listed &&
           join->replaces[0] == '\0';
}

void join_request(const struct join *join, char operation[JOIN_REQUEST_MAX])
{
    bool sets = join->is_member && join->listed;
    bool keeps_role = join->is_replica && !sets; /* `add` means voter by default */
    const char *role = join->role != NULL ? join->role : keeps_role ? "replica" : "";
    operation[0] = '\0';
    if (!join->members_known || join->is_removed || awaits_namesake(join) ||
        (join->is_current && join->replaces[0] == '\0'))
        return;
    if (join->replaces[0] != '\0')
        snprintf(operation, JOIN_REQUEST_MAX, "remove key=%s", join->replaces);
    else
        snprintf(operation, JOIN_REQUEST_MAX, "%s peer=%.*s key=%s%s%s%s%s%s%s",
                 sets ? "set" : "add", (int)join->self.endpoint_size, join->self.text,
                 own_key(join), join->name[0] != '\0' ? " name=" : "", join->name,
                 join->api[0] != '\0' ? " api=" : "", join->api, role[0] != '\0' ? " role=" : "",
                 role);
}

/* ---- replies -------------------------------------------------------------------------------- */

/* The fields of a member that are needed here. */
struct row {
    struct span peer, api, key, name, state, role, wish;
    uint64_t silent_ms, incarnation, changed;
};

static bool read_row(struct span *rest, struct row *row)
{
    struct wire_value map, name, value;
    *row = (struct row){0};
    if (!wire_next(rest, &map) || map.kind != WIRE_MAP)
        return false;
    for (uint64_t i = 0; i < map.number; i++) {
        struct span whole;
        if (!wire_next(rest, &name) || !wire_take(rest, &whole) || !wire_next(&whole, &value))
            return false;
        if (span_is(name.bytes, "peer"))
            row->peer = value.bytes;
        else if (span_is(name.bytes, "key"))
            row->key = value.bytes;
        else if (span_is(name.bytes, "name"))
            row->name = value.bytes;
        else if (span_is(name.bytes, "state"))
            row->state = value.bytes;
        else if (span_is(name.bytes, "api"))
            row->api = value.bytes;
        else if (span_is(name.bytes, "role"))
            row->role = value.bytes;
        else if (span_is(name.bytes, "changed") && value.kind == WIRE_U64)
            row->changed = value.number;
        else if (span_is(name.bytes, "wish"))
            row->wish = value.bytes;
        else if (span_is(name.bytes, "silent_ms") && value.kind == WIRE_U64)
            row->silent_ms = value.number;
        else if (span_is(name.bytes, "incarnation") && value.kind == WIRE_U64)
            row->incarnation = value.number;
    }
    return true;
}

static void add_member(struct join *join, const struct row *row)
{
    char text[FOUND_SERVER_MAX + 128];
    const char *reason;
    struct found_server *server = &join->members[join->member_count];
    snprintf(text, sizeof text, "%.*s %.*s", (int)min_u64(row->peer.size, ADDRESS_TEXT_MAX),
             (const char *)row->peer.data, (int)(row->key.size < 48 ? row->key.size : 48),
             (const char *)row->key.data);
    if (join->member_count < JOIN_MEMBERS_MAX &&
        found_server_parse(SPAN_TEXT(text), server, &reason))
        join->member_count++;
}

/* True for this server before it lost its disk: same name, another key, silent for a while. */
static bool is_predecessor(const struct join *join, const struct row *row)
{
    struct span endpoint = SPAN(join->self.text, join->self.endpoint_size);
    bool may_have_moved = join->is_certified && !join->is_member;
    return (may_have_moved || span_equal(row->peer, endpoint)) && span_is(row->name, join->name) &&
           join->name[0] != '\0' && !span_is(row->key, own_key(join)) &&
           row->silent_ms >= REPLACE_SILENT_MS;
}

static bool is_current(const struct join *join, const struct row *row)
{
    return span_equal(row->peer, SPAN(join->self.text, join->self.endpoint_size)) &&
           (join->name[0] == '\0' || span_is(row->name, join->name)) &&
           (join->api[0] == '\0' || span_is(row->api, join->api)) &&
           (join->role == NULL || span_is(row->wish, join->role));
}

static struct join_namesake namesake_of(const struct row *row, const struct join_namesake *before)
{
    bool has_replied = before->is_listed && row->silent_ms <= before->silent_ms;
    return (struct join_namesake){.is_listed = true,
                                  .is_running = before->is_running || has_replied,
                                  .silent_ms = row->silent_ms};
}

/* Returns the row of this server with this data directory; its key is empty if there is none. */
static struct row read_rows(struct join *join, struct span rest)
{
    struct wire_value array;
    struct row row, own = {0};
    join->member_count = 0;
    join->replaces[0] = '\0';
    struct join_namesake before = join->namesake;
    join->namesake = (struct join_namesake){0};
    if (wire_check(rest) != ERR_NONE || !wire_next(&rest, &array) || array.kind != WIRE_ARRAY)
        return own;
    for (uint64_t i = 0; i < array.number && read_row(&rest, &row); i++) {
        if (span_is(row.key, own_key(join)) && row.incarnation == join->incarnation)
            own = row;
        if (span_is(row.state, "removed"))
            continue;
        add_member(join, &row);
        if (join->is_certified && span_is(row.name, join->name) && !span_is(row.key, own_key(join)))
            join->namesake = namesake_of(&row, &before);
        if (span_is(row.key, own_key(join)) || is_predecessor(join, &row))
            join->is_replica = span_is(row.wish, "replica");
        if (is_predecessor(join, &row))
            snprintf(join->replaces, sizeof join->replaces, "%.*s", (int)row.key.size,
                     (const char *)row.key.data);
    }
    return own;
}

/* The list has room for only so many removed members, so a former member may be missing. */
static bool stays_out(struct join *join, const struct row *own)
{
    struct join_return *returns = &join->returns;
    uint64_t removed_at = join->listed ? 0 : own->key.size > 0 ? own->changed : UINT64_MAX;
    if (!returns->is_decided)
        returns->removed_at = returns->is_allowed ? removed_at : 0;
    returns->is_decided = true;
    if (join->listed)
        return span_is(own->wish, "none");
    if (join->namesake.is_listed)
        returns->removed_at = 0;
    bool was_member = own->key.size > 0 || join->is_member;
    return was_member && (returns->removed_at == 0 || removed_at != returns->removed_at);
}

static void copy_reason(struct join *join, struct span error, struct span detail)
{
    snprintf(join->reason, sizeof join->reason, "%.*s%s%.*s", (int)error.size,
             (const char *)error.data, error.size > 0 && detail.size > 0 ? ": " : "",
             (int)(detail.size < 400 ? detail.size : 400), (const char *)detail.data);
}

void join_on_reply(struct join *join, const struct join_reply *reply)
{
    struct row own = {0};
    bool refused = reply->error.size > 0;
    if (join->state != JOIN_REQUESTING)
        return;
    if (!refused)
        own = read_rows(join, reply->rows);
    if (refused || reply->stale || reply->detail.size > 0 || join->is_current)
        copy_reason(join, reply->error,
                    reply->stale ? SPAN_TEXT("the cluster to elect a leader") : reply->detail);
    if (span_is(reply->error, "E_CLONE") || span_is(reply->error, "E_HISTORY"))
        join->state = JOIN_REFUSED;
    if (reply->stale) /* only a leader knows who is silent */
        join->namesake = (struct join_namesake){0};
    join->members_known = !refused && !reply->stale && join->member_count > 0;
    if (!join->members_known)
        return;
    join->listed = own.key.size > 0 && !span_is(own.state, "removed");
    join->is_current = join->listed && is_current(join, &own);
    join->is_removed = stays_out(join, &own);
    if (join->is_removed)
        snprintf(join->reason, sizeof join->reason, "%s",
                 join->namesake.is_listed ? replaced_reason : join_removed_reason);
    else if (awaits_namesake(join))
        snprintf(join->reason, sizeof join->reason, "%s", namesake_reason);
    else if (reply->done && join->is_current && span_equal(own.role, own.wish) &&
             join->replaces[0] == '\0')
        join->state = JOIN_DONE;
}
