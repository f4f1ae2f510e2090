/* node_watch.c - one thread coordinates the rounds in which all nodes are polled. Each endpoint is
 * queried by its own thread (a probe), so that a silent node does not delay the others. The lock
 * protects everything except the client handles of the probes. */
#include "gateway/cluster/node_watch.h"

#include "common/clock.h"
#include "common/text.h"
#include "doctor/status_counter.h"

#include <stdio.h>

enum {
    GRACE_MS = 300,   /* how long a round waits for a node that did not reply last time */
    RETRY_MS = 10000, /* retry interval for a member address that has never replied */
};

struct watch_probe {
    struct node_watch *watch;
    struct worker worker;
    /* The index of the configured endpoint that the probe polls, or -1 for a probe that polls an
     * address from the member list. */
    int slot;
    char endpoint[ADDRESS_TEXT_MAX]; /* empty if the probe is unused */
    /* The node id and name from the last reply. Before the first reply, `id` is the id of the
     * member that the probe was assigned to, if any. */
    char id[40], name[72];
    bool is_busy;    /* the probe is querying its endpoint */
    bool is_new;     /* the first query of the endpoint has not finished */
    bool has_worked; /* the endpoint has replied at least once */
    /* The members of this node's cluster advertise encrypted ports, but the gateway has no key
     * pair. */
    bool needs_key;
    uint64_t asked_ms;
    struct node_reply reply; /* the last reply */
};

/* ---- probes ---------------------------------------------------------------------------------- */

static bool is_srv(const char *endpoint)
{
    return string_starts_with(endpoint, "srv://");
}

/* Returns true if the node uses certificates and the gateway has no key pair. The advertised
 * addresses of the members are then not probed: they are encrypted ports, and the servers would log
 * warnings about the connections. */
static bool lacks_key_for(const struct client_config *config, const struct ca_status *state)
{
    return config->credentials == NULL && config->key_file == NULL &&
           status_counter(state, "api", "certificate_until_s") > 0;
}

/* Stores a reply in the probe. If the reply came from the wrong node, stores an error instead. The
 * address of a member can lead to another node, for example if it is a loopback address. */
static void keep_reply(struct watch_probe *probe, struct node_reply *reply)
{
    if (reply->replied && probe->slot < 0 && strcmp(reply->state.node, probe->id) != 0) {
        node_reply_close(reply);
        *reply = (struct node_reply){.error.code = CA_REFUSED};
        span_to_string(reply->error.detail, sizeof reply->error.detail,
                       SPAN_TEXT("another node replies at the address of this member"));
    }
    node_reply_close(&probe->reply);
    probe->reply = *reply;
    probe->is_busy = probe->is_new = false;
    if (!reply->replied)
        return;
    probe->has_worked = true;
    probe->needs_key = lacks_key_for(&probe->watch->access->config, &reply->state);
    memcpy(probe->id, reply->state.node, sizeof probe->id);
    memcpy(probe->name, reply->state.name, sizeof probe->name);
}

/* The thread of a probe. It can read the probe's endpoint without the lock, because the endpoint
 * and the id do not change while the probe is busy. */
static int run_probe(void *self)
{
    struct watch_probe *probe = self;
    struct node_watch *watch = probe->watch;
    struct cluster_handle handle = {.access = watch->access,
                                    .options.timeout_ms = WATCH_REPLY_MS,
                                    .only = probe->slot,
                                    .endpoint = probe->slot < 0 ? probe->endpoint : NULL};
    pthread_mutex_lock(&watch->lock);
    while (!watch->stops) {
        if (!probe->is_busy) {
            if (probe->endpoint[0] == '\0' || (probe->slot < 0 && !probe->has_worked))
                cluster_handle_close(&handle);
            pthread_cond_wait(&watch->has_work, &watch->lock);
            continue;
        }
        if (probe->is_new)
            cluster_handle_close(&handle);
        pthread_mutex_unlock(&watch->lock);
        struct node_reply reply = {0};
        node_probe_ask(&handle, is_srv(probe->endpoint), &reply);
        if (!probe->has_worked && probe->slot < 0 && reply.error.code == CA_TIMEOUT) {
            reply = (struct node_reply){0}; /* a distant member may still be connecting */
            node_probe_ask(&handle, false, &reply);
        }
        pthread_mutex_lock(&watch->lock);
        keep_reply(probe, &reply);
        pthread_cond_signal(&watch->has_reply);
    }
    pthread_mutex_unlock(&watch->lock);
    cluster_handle_close(&handle);
    return 0;
}

static enum err assign_probe(struct watch_probe *probe, const char *endpoint, const char *id)
{
    if (!probe->worker.started)
        TRY(worker_start(&probe->worker, "probe", run_probe, probe));
    span_to_string(probe->endpoint, sizeof probe->endpoint, SPAN_TEXT(endpoint));
    span_to_string(probe->id, sizeof probe->id, SPAN_TEXT(id));
    probe->is_new = true;
    return ERR_NONE;
}

static void release_probe(struct watch_probe *probe)
{
    node_reply_close(&probe->reply);
    probe->reply = (struct node_reply){0};
    probe->endpoint[0] = probe->name[0] = '\0';
    probe->has_worked = false;
}

static bool is_due(const struct watch_probe *probe, bool only_new, uint64_t now_ms)
{
    if (probe->endpoint[0] == '\0' || probe->is_busy)
        return false;
    if (probe->is_new || only_new)
        return probe->is_new;
    return probe->slot >= 0 || probe->has_worked || now_ms >= probe->asked_ms + RETRY_MS;
}

/* Returns true if the round must wait for more replies. Once a configured endpoint has replied, the
 * round waits only about GRACE_MS for nodes that are known to be down. Otherwise those nodes would
 * delay every round by the full timeout. */
static bool must_wait(const struct node_watch *watch, uint64_t begin_ms)
{
    bool has_reply = false, has_configured = false, in_grace = clock_now_ms() < begin_ms + GRACE_MS;
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++) {
        const struct watch_probe *probe = &watch->probes[i];
        bool is_configured = probe->slot >= 0;
        bool is_expected = probe->reply.replied || (probe->is_new && is_configured);
        if (probe->is_busy && (is_expected || (in_grace && probe->asked_ms >= begin_ms)))
            return true;
        has_reply = has_reply || (is_configured && probe->reply.replied);
        has_configured = has_configured || (is_configured && probe->is_busy);
    }
    return has_configured && !has_reply;
}

static void wait_for_reply(struct node_watch *watch, uint64_t wait_ms)
{
    uint64_t until_us = clock_now_us() + wait_ms * 1000;
    struct timespec until = {(time_t)(until_us / 1000000), (long)(until_us % 1000000 * 1000)};
    pthread_cond_clockwait(&watch->has_reply, &watch->lock, CLOCK_MONOTONIC, &until);
}

static void ask_probes(struct node_watch *watch, bool only_new)
{
    uint64_t begin_ms = clock_now_ms();
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++) {
        struct watch_probe *probe = &watch->probes[i];
        if (!is_due(probe, only_new, begin_ms))
            continue;
        probe->is_busy = true;
        probe->asked_ms = begin_ms;
    }
    pthread_cond_broadcast(&watch->has_work);
    while (!watch->stops && must_wait(watch, begin_ms))
        wait_for_reply(watch, GRACE_MS);
}

/* ---- members --------------------------------------------------------------------------------- */

static bool is_removed(const struct ca_member *member)
{
    return strcmp(member->role, "none") == 0;
}

static bool is_better(const struct ca_members *list, const struct ca_members *other)
{
    if (other == NULL)
        return true;
    return list->stale != other->stale ? other->stale : list->index > other->index;
}

/* Chooses the most current member list. Endpoints may belong to different clusters, so only the
 * cluster of the first endpoint that lists members is considered. */
static void choose_members(struct node_watch *watch, struct ca_members *members)
{
    const struct ca_members *best = NULL;
    const char *cluster = NULL;
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++) {
        const struct node_reply *reply = &watch->probes[i].reply;
        if (!reply->has_members)
            continue;
        cluster = cluster != NULL ? cluster : reply->state.cluster;
        if (strcmp(reply->state.cluster, cluster) == 0 && is_better(&reply->members, best))
            best = &reply->members;
    }
    *members = best != NULL ? *best : watch->members;
    members->stale = best == NULL || best->stale;
    for (uint32_t i = 0; members->stale && i < members->count; i++)
        members->at[i].has_progress = members->at[i].leader = false;
}

static bool is_probe_of(const struct watch_probe *probe, const struct ca_member *member)
{
    return probe->endpoint[0] != '\0' && strcmp(probe->endpoint, member->api) == 0 &&
           strcmp(probe->id, member->node) == 0;
}

static struct watch_probe *probe_of(struct node_watch *watch, const struct ca_member *member)
{
    for (uint32_t i = watch->access->count; i < WATCH_NODES_MAX; i++)
        if (is_probe_of(&watch->probes[i], member))
            return &watch->probes[i];
    return NULL;
}

static bool needs_probe(const struct node_watch *watch, const struct ca_member *member)
{
    for (uint32_t i = 0; i < watch->access->count; i++) {
        const struct watch_probe *probe = &watch->probes[i];
        if (probe->reply.replied ? strcmp(probe->id, member->node) == 0
                                 : strcmp(probe->endpoint, member->api) == 0)
            return false;
        if (probe->needs_key)
            return false;
    }
    return !is_removed(member) && member->api[0] != '\0';
}

static bool is_needed(const struct watch_probe *probe, const struct ca_members *members)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (is_probe_of(probe, &members->at[i]))
            return needs_probe(probe->watch, &members->at[i]);
    return false;
}

/* Assigns probes to the members that need one. If no probe is free or its thread cannot be started,
 * the member gets a probe in a later round. */
static void assign_probes(struct node_watch *watch, const struct ca_members *members)
{
    struct watch_probe *first = watch->probes + watch->access->count;
    struct watch_probe *end = watch->probes + WATCH_NODES_MAX, *unused = first;
    for (struct watch_probe *probe = first; probe < end; probe++)
        if (probe->endpoint[0] != '\0' && !probe->is_busy && !is_needed(probe, members))
            release_probe(probe);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct ca_member *member = &members->at[i];
        if (!needs_probe(watch, member) || probe_of(watch, member) != NULL)
            continue;
        while (unused < end && unused->endpoint[0] != '\0')
            unused++;
        if (unused == end || assign_probe(unused, member->api, member->node) != ERR_NONE)
            return;
    }
}

/* ---- the result of a round ------------------------------------------------------------------- */

static void clear_nodes(struct node_watch *watch)
{
    for (uint32_t i = 0; i < watch->count; i++) {
        bytes_close(&watch->nodes[i].counters);
        bytes_close(&watch->nodes[i].changes);
    }
    watch->count = 0;
}

/* `probe` is NULL for a member without a probe. */
static struct watched_node *add_node(struct node_watch *watch, const struct watch_probe *probe)
{
    struct watched_node *node = &watch->nodes[watch->count++];
    *node = (struct watched_node){0};
    if (probe == NULL)
        return node;
    memcpy(node->endpoint, probe->endpoint, sizeof node->endpoint);
    memcpy(node->name, probe->name, sizeof node->name);
    memcpy(node->id, probe->id, sizeof node->id);
    node->is_configured = probe->slot >= 0;
    node->was_asked = node->is_configured || probe->has_worked;
    node->replied = node->is_up = probe->reply.replied;
    node->error = probe->reply.error;
    node->state = probe->reply.state;
    bytes_append_span(&node->counters, SPAN(node->state.processes, node->state.processes_size));
    node->state.processes = node->counters.data;
    bytes_append_span(&node->changes, bytes_span(&probe->reply.changes));
    return node;
}

/* Returns the configured endpoint of a member, or NULL. An endpoint that does not reply is matched
 * by its last known id, or by its address. */
static struct watched_node *find_configured(struct node_watch *watch,
                                            const struct ca_member *member)
{
    struct watched_node *silent = NULL;
    for (uint32_t i = 0; i < watch->access->count; i++) {
        struct watched_node *node = &watch->nodes[i];
        bool has_id = strcmp(node->id, member->node) == 0;
        if (node->replied && has_id)
            return node;
        if (!node->replied && node->member == NULL && silent == NULL &&
            (has_id || strcmp(node->endpoint, member->api) == 0))
            silent = node;
    }
    return silent;
}

static void add_member(struct node_watch *watch, const struct ca_member *member)
{
    const struct watch_probe *probe = probe_of(watch, member);
    struct watched_node *node = find_configured(watch, member);
    if (node == NULL || (!node->replied && probe != NULL && probe->reply.replied))
        node = add_node(watch, probe);
    node->member = member;
    node->is_up = node->replied || member->leader ||
                  (member->has_progress && member->silent_ms < WATCH_SILENT_MS);
    memcpy(node->id, member->node, sizeof node->id);
    if (member->api[0] != '\0' && (node->endpoint[0] == '\0' || is_srv(node->endpoint)))
        span_to_string(node->endpoint, sizeof node->endpoint, SPAN_TEXT(member->api));
    if (node->name[0] == '\0')
        span_to_string(node->name, sizeof node->name,
                       SPAN_TEXT(member->name[0] != '\0' ? member->name : member->node));
}

static void publish(struct node_watch *watch, const struct ca_members *members)
{
    clear_nodes(watch);
    watch->members = *members;
    for (uint32_t i = 0; i < watch->access->count; i++)
        add_node(watch, &watch->probes[i]);
    for (uint32_t i = 0; i < members->count; i++)
        if (!is_removed(&members->at[i]))
            add_member(watch, &watch->members.at[i]);
    watch->finished_ms = clock_now_ms();
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void run_round(struct node_watch *watch)
{
    struct ca_members members;
    ask_probes(watch, false);
    choose_members(watch, &members);
    assign_probes(watch, &members);
    ask_probes(watch, true);
    publish(watch, &members);
}

static void resume_all(struct http_request *waiting)
{
    while (waiting != NULL) {
        struct http_request *request = waiting;
        waiting = request->next; /* once resumed, the request belongs to another thread */
        http_request_resume(request);
    }
}

static int run(void *self)
{
    struct node_watch *watch = self;
    pthread_mutex_lock(&watch->lock);
    while (!watch->stops) {
        if (watch->waiting == NULL) {
            pthread_cond_wait(&watch->has_reply, &watch->lock);
            continue;
        }
        run_round(watch);
        struct http_request *waiting = watch->waiting;
        watch->waiting = NULL;
        pthread_mutex_unlock(&watch->lock);
        resume_all(waiting);
        pthread_mutex_lock(&watch->lock);
    }
    pthread_mutex_unlock(&watch->lock);
    return 0;
}

enum err node_watch_open(struct node_watch *watch, const struct cluster_access *access)
{
    enum err err = ERR_NONE;
    pthread_mutex_init(&watch->lock, NULL);
    pthread_cond_init(&watch->has_work, NULL);
    pthread_cond_init(&watch->has_reply, NULL);
    watch->access = access;
    watch->probes = bytes_zeroed(WATCH_NODES_MAX, sizeof *watch->probes);
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++) {
        watch->probes[i].watch = watch;
        watch->probes[i].slot = i < access->count ? (int)i : -1;
    }
    pthread_mutex_lock(&watch->lock);
    for (uint32_t i = 0; i < access->count && err == ERR_NONE; i++)
        err = assign_probe(&watch->probes[i], access->endpoints[i], "");
    pthread_mutex_unlock(&watch->lock);
    TRY(err);
    return worker_start(&watch->worker, "watch", run, watch);
}

void node_watch_close(struct node_watch *watch)
{
    if (watch->access == NULL)
        return;
    pthread_mutex_lock(&watch->lock);
    watch->stops = true;
    pthread_cond_broadcast(&watch->has_work);
    pthread_cond_signal(&watch->has_reply);
    pthread_mutex_unlock(&watch->lock);
    worker_join(&watch->worker);
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++) {
        worker_join(&watch->probes[i].worker);
        node_reply_close(&watch->probes[i].reply);
    }
    bytes_free(watch->probes);
    clear_nodes(watch);
    pthread_cond_destroy(&watch->has_work);
    pthread_cond_destroy(&watch->has_reply);
    pthread_mutex_destroy(&watch->lock);
}

enum http_next node_watch_ask(struct node_watch *watch, struct http_request *request,
                              http_step *step)
{
    pthread_mutex_lock(&watch->lock);
    bool fresh = watch->count > 0 && clock_now_ms() < watch->finished_ms + WATCH_FRESH_MS;
    if (!fresh) {
        request->step = step;
        http_request_suspend(request);
        request->next = watch->waiting;
        watch->waiting = request;
        pthread_cond_signal(&watch->has_reply);
    }
    pthread_mutex_unlock(&watch->lock);
    return fresh ? step(request) : HTTP_WAITS;
}

void node_watch_lock(struct node_watch *watch)
{
    pthread_mutex_lock(&watch->lock);
}

void node_watch_unlock(struct node_watch *watch)
{
    pthread_mutex_unlock(&watch->lock);
}
