#include "discovery/discovery.h"

#include "common/log.h"
#include "common/endpoint.h"
#include "common/restore_conflict.h"
#include "common/text.h"
#include "common/utf8.h"
#include "discovery/roster.h"
#include "discovery/server_check.h"
#include "discovery/source_dns.h"
#include "discovery/source_file.h"
#include "discovery/source_join.h"
#include "discovery/source_kubernetes.h"
#include "discovery/source_name.h"
#include "discovery/source_servers.h"
#include "discovery/source_static.h"
#include "protocol/net/link.h"

#include <stdio.h>

enum { WAITS_FOR_SIZE = 384, MEMBER_APIS_MAX = 16 };

struct discovery {
    struct service_base base;
    struct option_list member;
    const char *file;
    uint64_t poll_ms;
    bool probe, asks_leader, restarted;
    char waits_for[WAITS_FOR_SIZE];                          /* as sent to consensus */
    char member_apis[MEMBER_APIS_MAX][FOUND_SERVER_MAX + 1]; /* unused ones are empty */
    struct server_check server_check;
    struct link consensus;
    struct link_options options;
    struct roster roster;
    struct source_file watched_file;
    struct source_join source_join;
    struct source_servers source_servers;
    struct source_name source_name;
    struct source_dns source_dns;
    struct source_kubernetes source_kubernetes;
};

static void send_hints(struct discovery *discovery)
{
    struct message message = {.type = MESSAGE_HINTS};
    const struct roster_list *hints = &discovery->roster.hints;
    for (uint32_t i = 0; i < hints->count; i++)
        message.hints.endpoints.at[i] = SPAN_TEXT(hints->at[i].text);
    message.hints.endpoints.count = hints->count;
    message.hints.waits_for = SPAN_TEXT(discovery->waits_for);
    link_notify(&discovery->consensus, 0, &message);
}

/* A failed lookup comes first, because it is the cause of what the others wait for. */
static void print_wait(const struct discovery *discovery, char text[WAITS_FOR_SIZE])
{
    const struct join *join = &discovery->source_join.join;
    const char *dns = discovery->source_dns.failure, *api = discovery->source_kubernetes.failure;
    const char *own =
        join->state == JOIN_REQUESTING ? join->reason : discovery->source_servers.reason;
    if (dns[0] != '\0')
        snprintf(text, WAITS_FOR_SIZE, "DNS to list the servers of %.90s: %s", discovery->base.srv,
                 dns);
    else if (api[0] != '\0')
        snprintf(text, WAITS_FOR_SIZE, "the Kubernetes API: %s", api);
    else if (string_starts_with(own, "E_"))
        snprintf(text, WAITS_FOR_SIZE, "the cluster to accept its request: %.340s", own);
    else /* the leader begins its texts with "for" */
        snprintf(text, WAITS_FOR_SIZE, "%.380s", own + (string_starts_with(own, "for ") ? 4 : 0));
    for (size_t size = strlen(text); !utf8_is_valid(SPAN(text, size));)
        text[--size] = '\0';
}

/* Once per turn of the loop: tells the person who is waiting what the problem is. */
static void report_wait(void *owner)
{
    struct discovery *discovery = owner;
    char text[WAITS_FOR_SIZE];
    print_wait(discovery, text);
    if (strcmp(text, discovery->waits_for) == 0)
        return;
    memcpy(discovery->waits_for, text, sizeof text);
    if (discovery->roster.link_up)
        send_hints(discovery);
}

static void step(struct discovery *discovery, enum roster_input_kind kind, enum source source,
                 const struct found_server *server)
{
    struct roster_input in = {kind, source, server};
    struct roster_output out;
    roster_step(&discovery->roster, &in, &out);
    if (!out.send)
        return;
    send_hints(discovery);
    log_info("hints_sent", kv_u64("count", discovery->roster.hints.count));
}

static enum err read_list(struct discovery *discovery)
{
    struct found_server server;
    step(discovery, ROSTER_BEGIN, SOURCE_STATIC, NULL);
    for (uint32_t i = 0; i < discovery->member.count; i++) {
        TRY(source_static_read(&discovery->member, i, &server));
        step(discovery, ROSTER_FOUND, SOURCE_STATIC, &server);
    }
    step(discovery, ROSTER_END, SOURCE_STATIC, NULL);
    return ERR_NONE;
}

static void poll_file(void *owner)
{
    struct discovery *discovery = owner;
    struct found_server server;
    uint32_t line = 0;
    if (!source_file_poll(&discovery->watched_file))
        return;
    struct span rest = bytes_span(&discovery->watched_file.content);
    step(discovery, ROSTER_BEGIN, SOURCE_FILE, NULL);
    while (source_file_next(&discovery->watched_file, &rest, &line, &server))
        step(discovery, ROSTER_FOUND, SOURCE_FILE, &server);
    uint32_t dropped = discovery->roster.pending[SOURCE_FILE].dropped;
    step(discovery, ROSTER_END, SOURCE_FILE, NULL);
    log_info("file_read", kv_text("path", discovery->file), kv_u64("lines", line),
             kv_u64("hints", discovery->roster.hints.count), kv_u64("dropped", dropped));
}

static bool conflicts_with_init(const char *endpoint)
{
    if (!probe_is_listening(endpoint, RESTORE_CONFLICT_CONNECT_MS))
        return false;
    log_error("init_refused", kv_text("answers", endpoint),
              kv_text("advice", "a server is already running there: join its cluster with "
                                "--join, or remove it from the configuration"));
    return true;
}

/* Before a cluster is created or restored: makes sure that none of the listed servers is running.
 */
static enum err probe(const struct discovery *discovery, bool (*conflicts)(const char *endpoint))
{
    const struct roster_list *hints = &discovery->roster.hints;
    for (uint32_t i = 0; i < hints->count; i++) {
        char endpoint[FOUND_SERVER_MAX + 1];
        snprintf(endpoint, sizeof endpoint, "%.*s", (int)hints->at[i].endpoint_size,
                 hints->at[i].text);
        if (conflicts(endpoint))
            return ERR_CONFIG;
    }
    return ERR_NONE;
}

static void on_up(void *owner, uint32_t neighbour)
{
    step(owner, ROSTER_LINK_UP, SOURCE_STATIC, NULL);
}

static void on_learned(void *owner)
{
    struct discovery *discovery = owner;
    const struct join *join = &discovery->source_join.join;
    if (join->state == JOIN_UNKNOWN) {
        send_hints(discovery);
        return;
    }
    step(discovery, ROSTER_BEGIN, SOURCE_JOIN, NULL);
    for (uint32_t i = 0; i < join->member_count; i++)
        step(discovery, ROSTER_FOUND, SOURCE_JOIN, &join->members[i]);
    step(discovery, ROSTER_END, SOURCE_JOIN, NULL);
}

static void report_list(struct discovery *discovery, enum source source,
                        const struct found_server *servers, uint32_t count)
{
    step(discovery, ROSTER_BEGIN, source, NULL);
    for (uint32_t i = 0; i < count; i++)
        step(discovery, ROSTER_FOUND, source, &servers[i]);
    step(discovery, ROSTER_END, source, NULL);
}

/* The reply to hints says who this server is, and whether it is in a cluster. */
static void on_servers(void *owner, bool asks)
{
    struct discovery *discovery = owner;
    const struct source_servers *source = &discovery->source_servers;
    struct found_server known[SOURCE_SERVERS_HINTS_MAX];
    uint32_t count = source_servers_list_hints(source, known);
    report_list(discovery, SOURCE_SERVERS, known, count);
    report_list(discovery, SOURCE_JOIN, source->join.members, source->join.member_count);
    if (asks)
        send_hints(discovery);
}

static bool only_checks(const struct discovery *discovery)
{
    return discovery->asks_leader || discovery->server_check.backup_history != NULL;
}

/* All that DNS and Kubernetes have found, and where the members say they are. */
static void on_found(struct discovery *discovery)
{
    const char *endpoints[SERVER_NAME_MAX + SRV_TARGETS_MAX + PODS_MAX + MEMBER_APIS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < discovery->source_name.last.count; i++)
        endpoints[count++] = discovery->source_name.last.at[i];
    for (uint32_t i = 0; i < discovery->source_dns.last.count; i++)
        endpoints[count++] = discovery->source_dns.last.at[i].endpoint;
    for (uint32_t i = 0; i < discovery->source_kubernetes.last.count; i++)
        endpoints[count++] = discovery->source_kubernetes.last.endpoints[i];
    for (uint32_t i = 0; i < MEMBER_APIS_MAX && discovery->member_apis[i][0] != '\0'; i++)
        endpoints[count++] = discovery->member_apis[i];
    for (uint32_t i = 0; only_checks(discovery) && i < count; i++)
        server_check_add(&discovery->server_check, endpoints[i]);
    if (!only_checks(discovery))
        source_servers_set_found(&discovery->source_servers, endpoints, count);
}

/* The name in the list stands for these servers. */
static void on_name(void *owner)
{
    struct discovery *discovery = owner;
    discovery->source_servers.listed = 0;
    on_found(discovery);
}

static void on_dns(void *owner, const struct srv_answer *answer)
{
    on_found(owner);
}

static void on_pods(void *owner, const struct pods *pods)
{
    on_found(owner);
}

static enum err open_kubernetes(struct discovery *discovery)
{
    struct source_kubernetes *source = &discovery->source_kubernetes;
    source->label = discovery->base.kubernetes;
    source->on_pods = on_pods;
    source->owner = discovery;
    return source_kubernetes_open(source, &discovery->base.loop);
}

static enum err open_lookups(struct discovery *discovery)
{
    struct service_base *base = &discovery->base;
    discovery->source_name.on_answer = on_name;
    discovery->source_name.owner = discovery;
    source_name_open(&discovery->source_name, base);
    if (base->kubernetes != NULL)
        TRY(open_kubernetes(discovery));
    if (base->srv == NULL)
        return ERR_NONE;
    discovery->source_dns.name = base->srv;
    discovery->source_dns.on_answer = on_dns;
    discovery->source_dns.owner = discovery;
    return source_dns_open(&discovery->source_dns, &base->loop);
}

static enum err open_servers(struct discovery *discovery)
{
    TRY(source_servers_open(&discovery->source_servers, &discovery->base, on_servers, discovery));
    discovery->source_servers.join.returns.is_allowed =
        discovery->base.rejoin && !discovery->restarted;
    return open_lookups(discovery);
}

static enum err open_join(struct discovery *discovery)
{
    TRY(source_join_open(&discovery->source_join, &discovery->base, on_learned, discovery));
    discovery->source_join.join.returns.is_allowed = !discovery->restarted;
    return ERR_NONE;
}

static void take_member_apis(struct discovery *discovery, const struct texts *apis)
{
    bool differs = false;
    for (uint32_t i = 0; i < MEMBER_APIS_MAX; i++) {
        struct span api = i < apis->count ? apis->at[i] : SPAN_TEXT("");
        differs = differs || !span_is(api, discovery->member_apis[i]);
        (void)span_to_string(discovery->member_apis[i], sizeof discovery->member_apis[i], api);
    }
    if (differs)
        on_found(discovery);
}

static void take_state(struct discovery *discovery, const struct message_hinted *hinted)
{
    char node[NODE_ID_TEXT_SIZE];
    source_servers_set_self(&discovery->source_servers, hinted);
    node_id_print(discovery->source_servers.keys.node_id, node);
    source_kubernetes_set_self(&discovery->source_kubernetes, SPAN_TEXT(node), hinted->cluster);
    discovery->source_kubernetes.is_settled = !hinted->unsettled;
    discovery->source_dns.is_settled = !hinted->unsettled;
    if (service_has_servers(&discovery->base))
        take_member_apis(discovery, &hinted->apis);
}

static enum err on_hinted(void *owner, uint32_t neighbour, const struct message *message)
{
    struct discovery *discovery = owner;
    if (discovery->base.credentials != NULL) { /* it asks each second */
        take_state(discovery, &message->hinted);
        return ERR_NONE;
    }
    const struct join *join = &discovery->source_join.join;
    if (join->state != JOIN_UNKNOWN || join->reason[0] == '\0') /* else it asks again and again */
        log_info("hints_taken", kv_u64("in_use", message->hinted.count));
    if (discovery->base.join != NULL)
        source_join_set_self(&discovery->source_join, &message->hinted);
    return ERR_NONE;
}

static link_handler *const handlers[MESSAGE_TYPE_MAX] = {
    ON(HINTED, on_hinted),
};

static enum err discovery_check(void *self)
{
    struct discovery *discovery = self;
    TRY(source_servers_check(&discovery->base));
    return read_list(discovery);
}

static enum err discovery_open(void *self)
{
    struct discovery *discovery = self;
    struct service_base *base = &discovery->base;
    char path[128];
    TRY(read_list(discovery));
    if (discovery->file != NULL) {
        discovery->watched_file.path = discovery->file;
        poll_file(discovery);
        loop_add_timer(&base->loop, discovery->poll_ms, discovery->poll_ms, poll_file, discovery);
    }
    if (discovery->probe) {
        TRY(probe(discovery, conflicts_with_init));
        loop_stop(&base->loop, EXIT_DONE);
        return ERR_NONE;
    }
    if (discovery->server_check.backup_history != NULL)
        TRY(probe(discovery, restore_conflict_with_unknown));
    if (only_checks(discovery)) {
        TRY(server_check_open(&discovery->server_check, base));
        discovery->server_check.waits_for = discovery->waits_for;
        loop_set_flush(&base->loop, report_wait, discovery);
        return open_lookups(discovery);
    }
    discovery->options = (struct link_options){
        .process = "discovery", .handlers = handlers, .up = on_up, .life = base->life};
    if (base->credentials != NULL)
        TRY(open_servers(discovery));
    else if (base->join != NULL)
        TRY(open_join(discovery));
    loop_set_flush(&base->loop, report_wait, discovery);
    TRY(service_path(base, LINK_FILE_CONSENSUS, path));
    link_connect(&discovery->consensus, &base->loop, path, &discovery->options, discovery);
    return ERR_NONE;
}

/* An interrupted check must not look like one that has passed. */
static void discovery_stop(void *self)
{
    struct discovery *discovery = self;
    loop_stop(&discovery->base.loop, only_checks(discovery) ? EXIT_RETRY : EXIT_DONE);
}

static void discovery_close(void *self)
{
    struct discovery *discovery = self;
    link_close(&discovery->consensus);
    source_file_close(&discovery->watched_file);
    source_join_close(&discovery->source_join);
    source_servers_close(&discovery->source_servers);
    source_name_close(&discovery->source_name);
    source_dns_close(&discovery->source_dns);
    server_check_close(&discovery->server_check);
}

static const struct option options[] = {
    {"discovery", "member", OPTION_LIST, offsetof(struct discovery, member), NULL, 0, 0,
     "another server, as 'ENDPOINT PUBLICKEY'; can be repeated"},
    {"discovery", "file", OPTION_PATH, offsetof(struct discovery, file), NULL, 0, 0,
     "file that lists one server per line, in the format of member; it is watched for changes, and "
     "need not exist at startup"},
    {"discovery", "look_ms", OPTION_U64, offsetof(struct discovery, poll_ms), "500", 10, 3600000,
     "interval at which that file is checked for changes"},
    {"discovery", "srv_poll_s", OPTION_U64, offsetof(struct discovery, source_dns.poll_s), "60", 5,
     3600, "maximum interval between DNS lookups of node/srv"},
    {"discovery", "dns", OPTION_TEXT, offsetof(struct discovery, source_dns.server), NULL, 0, 0,
     "DNS server to ask for node/srv and its targets, IPV4:PORT; default: the system's name "
     "servers"},
    {"discovery", "kubernetes_account", OPTION_PATH,
     offsetof(struct discovery, source_kubernetes.account),
     "/var/run/secrets/kubernetes.io/serviceaccount", 0, 0,
     "directory of the Kubernetes service account, with the files token, ca.crt and namespace"},
    {"discovery", "probe", OPTION_FLAG, offsetof(struct discovery, probe), "no", 0, 0,
     "set by the supervisor: only check whether one of the servers exists, then exit"},
    {"discovery", "asks_leader", OPTION_FLAG, offsetof(struct discovery, asks_leader), "no", 0, 0,
     "set by the supervisor: only check whether the other servers have a leader, then exit"},
    {"discovery", "backup_history", OPTION_TEXT,
     offsetof(struct discovery, server_check.backup_history), NULL, 0, 0,
     "set by the supervisor: only check whether a server has another history, then exit"},
    {"discovery", "restarted", OPTION_FLAG, offsetof(struct discovery, restarted), "no", 0, 0,
     "set by the supervisor: this process has run before, so a removed server does not join again"},
    {"api", "keyed_listen", OPTION_TEXT, offsetof(struct discovery, source_servers.keyed_listen),
     NULL, 0, 0, NULL},
    OPTION_END,
};

const struct service discovery_service = {
    .name = "discovery",
    .about = "looks for other servers, and reports them to consensus",
    .size = sizeof(struct discovery),
    .options = options,
    .check = discovery_check,
    .open = discovery_open,
    .close = discovery_close,
    .stop = discovery_stop,
};
