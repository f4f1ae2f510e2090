#include "protocol/net/srv_lookup.h"

#include "common/endpoint.h"
#include "common/lookup.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>

enum { ANSWER_BYTES_MAX = 65535, NAME_MAX_SIZE = 256, TIMEOUT_S = 2, TRIES = 2, SRV_HEAD = 6 };

static const char service[] = "_changeagent._tcp.";

struct srv_lookup {
    struct lookup lookup;
    char name[NAME_MAX_SIZE];
    /* The port to use with the name's own addresses if there is no SRV record. 0 disables this
     * fallback. */
    uint16_t fallback_port;
    struct sockaddr_in server; /* if the port is 0, the system's DNS servers are used */
    struct srv_answer answer;
    enum err err;
    const char *reason;
};

/* ---- the answer ------------------------------------------------------------------------------ */

static uint32_t get_u16(const uint8_t *at)
{
    return (uint32_t)at[0] << 8 | at[1];
}

/* Adds a target. If the list is full, a target with the worst priority is dropped. */
static void add_target(struct srv_answer *answer, const struct srv_target *target)
{
    if (answer->count < SRV_TARGETS_MAX) {
        answer->at[answer->count++] = *target;
        return;
    }
    struct srv_target *worst = &answer->at[0];
    for (uint32_t i = 1; i < answer->count; i++)
        if (answer->at[i].priority >= worst->priority)
            worst = &answer->at[i];
    if (target->priority < worst->priority)
        *worst = *target;
    answer->dropped++;
}

/* Skips a name and the `more` bytes after it. Returns false if the message is malformed or too
 * short. */
static bool skip(const uint8_t **at, const uint8_t *end, int more)
{
    int size = dn_skipname(*at, end);
    if (size < 0 || end - *at < size + more)
        return false;
    *at += size + more;
    return true;
}

struct record {
    const uint8_t *owner, *data;
    uint32_t type, ttl_s, size; /* type is 0 if the record is not of class IN */
};

/* An iterator over the records of a DNS message: the answer section, then the authority section,
 * then the additional section. */
struct records {
    struct span message;
    const uint8_t *at;
    uint32_t answers, all;
};

static bool records_begin(struct records *records, struct span message)
{
    if (message.size < NS_HFIXEDSZ)
        return false;
    const uint8_t *head = message.data;
    *records = (struct records){message, head + NS_HFIXEDSZ, get_u16(head + 6),
                                get_u16(head + 6) + get_u16(head + 8) + get_u16(head + 10)};
    for (uint32_t i = 0; i < get_u16(head + 4); i++)
        if (!skip(&records->at, head + message.size, NS_QFIXEDSZ))
            return false;
    return true;
}

static bool records_next(struct records *records, struct record *record)
{
    const uint8_t *end = records->message.data + records->message.size;
    record->owner = records->at;
    if (!skip(&records->at, end, NS_RRFIXEDSZ))
        return false;
    const uint8_t *head = records->at - NS_RRFIXEDSZ;
    record->data = records->at;
    record->type = get_u16(head + 2) == ns_c_in ? get_u16(head) : 0;
    record->ttl_s = get_u16(head + 4) << 16 | get_u16(head + 6);
    record->size = get_u16(head + 8);
    if (record->ttl_s > INT32_MAX) /* RFC 2181, section 8 */
        record->ttl_s = 0;
    if ((size_t)(end - record->data) < record->size)
        return false;
    records->at += record->size;
    return true;
}

static bool expand(struct span message, const uint8_t *at, char name[NS_MAXDNAME])
{
    return dn_expand(message.data, message.data + message.size, at, name, NS_MAXDNAME) >= 0;
}

static bool read_target(struct span message, const struct record *record, struct srv_answer *answer)
{
    char host[NS_MAXDNAME];
    if (record->size <= SRV_HEAD || !expand(message, record->data + SRV_HEAD, host))
        return false;
    struct srv_target target = {.priority = (uint16_t)get_u16(record->data),
                                .weight = (uint16_t)get_u16(record->data + 2)};
    uint32_t port = get_u16(record->data + 4);
    int size = snprintf(target.endpoint, sizeof target.endpoint, "tcp://%s:%u", host, port);
    if (record->ttl_s < answer->ttl_s)
        answer->ttl_s = record->ttl_s;
    if (host[0] == '\0')
        answer->is_declined = true;
    else if (port != 0 && (size_t)size < sizeof target.endpoint)
        add_target(answer, &target);
    return true;
}

enum err srv_answer_read(struct span message, struct srv_answer *answer)
{
    struct records records;
    struct record record;
    *answer = (struct srv_answer){.ttl_s = UINT32_MAX};
    if (!records_begin(&records, message))
        return ERR_BAD_MESSAGE;
    for (uint32_t i = 0; i < records.answers; i++)
        if (!records_next(&records, &record) ||
            (record.type == ns_t_srv && !read_target(message, &record, answer)))
            return ERR_BAD_MESSAGE;
    return ERR_NONE;
}

/* Adds `target` once for each address of `host` in the message. If `host` is NULL, uses every
 * address in the answer section. Returns false if no address was found. */
static bool add_addresses(struct span message, const char *host, const struct srv_target *target,
                          struct srv_answer *answer)
{
    struct records records;
    struct record record;
    char owner[NS_MAXDNAME], address[INET6_ADDRSTRLEN];
    bool found = false;
    if (!records_begin(&records, message))
        return false;
    uint32_t count = host != NULL ? records.all : records.answers;
    for (uint32_t i = 0; i < count && records_next(&records, &record); i++) {
        struct srv_target resolved = *target;
        bool is_v4 = record.type == ns_t_a && record.size == NS_INADDRSZ;
        if ((!is_v4 && (record.type != ns_t_aaaa || record.size != NS_IN6ADDRSZ)) ||
            (host != NULL &&
             (!expand(message, record.owner, owner) || strcasecmp(owner, host) != 0)))
            continue;
        inet_ntop(is_v4 ? AF_INET : AF_INET6, record.data, address, sizeof address);
        if (!endpoint_replace_host(target->endpoint, address, resolved.endpoint))
            continue;
        if (record.ttl_s < answer->ttl_s)
            answer->ttl_s = record.ttl_s;
        add_target(answer, &resolved);
        found = true;
    }
    return found;
}

/* ---- the thread ------------------------------------------------------------------------------ */

struct queries {
    struct __res_state *resolver;
    uint8_t records[ANSWER_BYTES_MAX], addresses[ANSWER_BYTES_MAX];
    struct srv_answer named;
};

/* Maps a failed query to an error and a reason. The resolver reports an error reply as a timeout,
 * but leaves the reply in the buffer, so the response code is read from there. */
static enum err explain(int cause, const uint8_t *reply, const char **reason)
{
    uint32_t code = reply[3] & 0xf;
    *reason = cause == HOST_NOT_FOUND ? "there is no such name"
              : cause == NO_DATA      ? "the name has no SRV record"
              : code == ns_r_refused  ? "the DNS server refused the query (REFUSED)"
              : code == ns_r_servfail ? "the DNS server failed (SERVFAIL)"
              : cause == TRY_AGAIN    ? "no DNS server replied"
                                      : "the DNS server failed";
    return cause == HOST_NOT_FOUND || cause == NO_DATA ? ERR_NOT_FOUND : ERR_TIMEOUT;
}

/* Queries the addresses of a host. `searches` enables the search domains; it is false for SRV
 * targets, which are fully qualified. */
static enum err ask_addresses(struct queries *queries, const char *host, bool searches,
                              const struct srv_target *target, struct srv_answer *answer,
                              const char **reason)
{
    static const int types[] = {ns_t_a, ns_t_aaaa};
    uint8_t *reply = queries->addresses;
    for (uint32_t i = 0; i < COUNT_OF(types); i++) {
        memset(reply, 0, NS_HFIXEDSZ);
        int size = (searches ? res_nsearch : res_nquery)(queries->resolver, host, ns_c_in, types[i],
                                                         reply, ANSWER_BYTES_MAX);
        if (size >= 0 && add_addresses(SPAN(reply, (size_t)size), NULL, target, answer))
            return ERR_NONE;
        if (size < 0 && explain(queries->resolver->res_h_errno, reply, reason) == ERR_TIMEOUT &&
            reply[2] == 0)
            return ERR_TIMEOUT;
    }
    return ERR_NOT_FOUND;
}

/* Replaces the host name of each target by its addresses. The addresses are taken from the
 * additional section of the reply, or queried from the DNS server if the reply lacks them (RFC
 * 2782, "Usage rules"). */
static enum err resolve_targets(struct srv_lookup *lookup, struct queries *queries,
                                struct span reply)
{
    struct srv_answer *answer = &lookup->answer;
    char host[ADDRESS_HOST_MAX], port[8];
    queries->named = *answer;
    answer->count = 0;
    for (uint32_t i = 0; i < queries->named.count; i++) {
        const struct srv_target *target = &queries->named.at[i];
        enum err err = probe_split(target->endpoint, host, port) ? ERR_NONE : ERR_NOT_FOUND;
        if (err == ERR_NONE && !endpoint_has_name(target->endpoint))
            add_target(answer, target);
        else if (err == ERR_NONE && !add_addresses(reply, host, target, answer))
            err = ask_addresses(queries, host, false, target, answer, &lookup->reason);
        if (err == ERR_TIMEOUT)
            return err;
        if (err != ERR_NONE)
            memcpy(answer->unresolved, target->endpoint, sizeof answer->unresolved);
    }
    lookup->reason =
        answer->unresolved[0] != '\0' ? "the DNS server has no address for a target" : "";
    return ERR_NONE;
}

static enum err fall_back(struct srv_lookup *lookup, struct queries *queries)
{
    struct srv_target target = {0};
    const char *host = lookup->name + strlen(service), *ignored;
    snprintf(target.endpoint, sizeof target.endpoint, "tcp://host:%u", lookup->fallback_port);
    lookup->answer = (struct srv_answer){.ttl_s = UINT32_MAX, .is_fallback = true};
    if (ask_addresses(queries, host, true, &target, &lookup->answer, &ignored) != ERR_NONE)
        return ERR_NOT_FOUND;
    lookup->reason = "the name has no SRV record, so its own addresses are used";
    return ERR_NONE;
}

static enum err ask_records(struct srv_lookup *lookup, struct queries *queries)
{
    uint8_t *reply = queries->records;
    memset(reply, 0, NS_HFIXEDSZ);
    int size =
        res_nsearch(queries->resolver, lookup->name, ns_c_in, ns_t_srv, reply, ANSWER_BYTES_MAX);
    if (size < 0) {
        enum err err = explain(queries->resolver->res_h_errno, reply, &lookup->reason);
        return err == ERR_NOT_FOUND && lookup->fallback_port != 0 ? fall_back(lookup, queries)
                                                                  : err;
    }
    lookup->reason = "the DNS response is malformed";
    TRY(srv_answer_read(SPAN(reply, (size_t)size), &lookup->answer));
    lookup->reason =
        lookup->answer.count > 0 ? ""
        : lookup->answer.is_declined
            ? "the SRV record has the target \".\", which means that there is no such service"
            : "the DNS response names no server";
    if (lookup->answer.count == 0 || lookup->server.sin_port == 0)
        return ERR_NONE;
    return resolve_targets(lookup, queries, SPAN(reply, (size_t)size));
}

static enum err ask(struct srv_lookup *lookup, struct __res_state *resolver)
{
    struct bytes memory = {.soft = true};
    struct queries *queries = (void *)bytes_reserve(&memory, sizeof *queries);
    lookup->reason = "out of memory";
    if (queries == NULL)
        return ERR_NOMEM;
    queries->resolver = resolver;
    enum err err = ask_records(lookup, queries);
    bytes_close(&memory);
    return err;
}

static void run(struct lookup *self)
{
    struct srv_lookup *lookup = (struct srv_lookup *)self;
    struct __res_state resolver = {0};
    lookup->reason = "the resolver of this machine cannot be used; see /etc/resolv.conf";
    lookup->err = ERR_SYSTEM;
    if (res_ninit(&resolver) == 0) {
        resolver.retrans = TIMEOUT_S;
        resolver.retry = TRIES;
        if (lookup->server.sin_port != 0) {
            resolver.nscount = 1;
            resolver.nsaddr_list[0] = lookup->server;
        }
        lookup->err = ask(lookup, &resolver);
        res_nclose(&resolver);
    }
}

/* ---- lookups --------------------------------------------------------------------------------- */

static bool parse_server(const char *text, struct sockaddr_in *server)
{
    char host[INET_ADDRSTRLEN];
    const char *colon = strchr(text, ':');
    size_t size = colon != NULL ? (size_t)(colon - text) : 0;
    if (size == 0 || size >= sizeof host)
        return false;
    memcpy(host, text, size);
    host[size] = '\0';
    unsigned long port = strtoul(colon + 1, NULL, 10);
    server->sin_family = AF_INET;
    server->sin_port = htons((uint16_t)port);
    return port > 0 && port <= UINT16_MAX && inet_pton(AF_INET, host, &server->sin_addr) == 1;
}

struct srv_lookup *srv_lookup_open(const char *name, const char *server, uint16_t fallback_port)
{
    bool is_complete = name[0] == '_';
    struct srv_lookup query = {.lookup.run = run, .fallback_port = is_complete ? 0 : fallback_port};
    int size = snprintf(query.name, sizeof query.name, "%s%s", is_complete ? "" : service, name);
    if (name[0] == '\0' || (size_t)size >= sizeof query.name ||
        (server != NULL && !parse_server(server, &query.server)))
        return NULL;
    return lookup_open(&query.lookup, sizeof query);
}

enum err srv_lookup_result(const struct srv_lookup *lookup, const struct srv_answer **answer,
                           const char **reason)
{
    if (!lookup_is_done(&lookup->lookup))
        return ERR_BUSY;
    *answer = &lookup->answer;
    *reason = lookup->reason;
    return lookup->err;
}

void srv_lookup_close(struct srv_lookup *lookup)
{
    lookup_close((struct lookup *)lookup);
}
