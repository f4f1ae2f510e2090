#include "consensus/setup.h"

#include "common/clock.h"
#include "common/endpoint.h"
#include "common/text.h"
#include "protocol/zmtp/listener.h"
#include "consensus/founders.h"
#include "consensus/hint.h"
#include "protocol/log/cursor.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define OPTION(name, kind, preset, min, max, sentence) \
    {"consensus", #name, kind, offsetof(struct setup_head, setup.name), preset, min, max, sentence}

const struct option setup_options[] = {
    OPTION(listen, OPTION_ENDPOINT, NULL, 0, 0,
           "endpoint on which this node listens for other servers; default tcp://127.0.0.1:7602, "
           "with credentials tcp://*:7602"),
    OPTION(advertise, OPTION_ENDPOINT, NULL, 0, 0,
           "endpoint that other servers use to reach this node; default: its entry in the list of "
           "members, otherwise listen"),
    {"consensus", "member", OPTION_LIST, offsetof(struct setup_head, setup.members), NULL, 0, 0,
     "a voter, as 'ENDPOINT PUBLICKEY'; repeat the option for each voter, including this node"},
    OPTION(expect, OPTION_U64, "0", 0, 9,
           "number of voters in a new cluster; 0 means the number of listed members"),
    OPTION(heartbeat_ms, OPTION_U64, "100", 10, 60000,
           "interval between the leader's heartbeats, at most half of election_min_ms; doubled in "
           "an idle cluster if it is set to at most a fifth of election_min_ms"),
    OPTION(election_min_ms, OPTION_U64, "500", 50, 600000, "shortest election timeout"),
    OPTION(election_max_ms, OPTION_U64, "1000", 100, 600000, "longest election timeout"),
    OPTION(catchup_rate, OPTION_MB, "20", 0, 100000,
           "rate limit in MB/s for sending the log to a server that is catching up while clients "
           "write; 0 means no limit"),
    OPTION(catchup_entries, OPTION_U64, "131072", 1, UINT64_MAX,
           "a server receives a snapshot if it lacks more than this many entries and also most of "
           "the log"),
    OPTION(trace, OPTION_PATH, NULL, 0, 0,
           "directory for a trace file with one line of JSON for each step of the Raft core "
           "(docs/internals/testing.md)"),
    OPTION(found, OPTION_U64, "0", 0, UINT32_MAX, "set by the supervisor for --init"),
    OPTION(probe, OPTION_FLAG, "no", 0, 0,
           "set by the supervisor: only check whether a member is running"),
    OPTION(backup_history, OPTION_TEXT, NULL, 0, 0,
           "set by the supervisor: only check whether a member serves another history"),
    OPTION_END,
};

/* For a server with credentials whose endpoint is configured. */
static enum err count_initial_members(struct setup_head *head)
{
    struct setup *setup = &head->setup;
    if (setup->expect > 0 || (head->base.servers.count == 0 && head->base.expect == NULL))
        return ERR_NONE;
    TRY(founders_count_at(&head->base, setup->listen, setup->advertise, &setup->expect));
    setup->is_later_member = setup->expect == 0;
    return ERR_NONE;
}

/* Fills in what follows from the credentials, where nothing else is configured. */
static enum err apply_credentials(struct setup_head *head)
{
    struct setup *setup = &head->setup;
    char host[SERVER_ADDRESS_MAX], endpoint[SERVER_ADDRESS_MAX], listen_host[ADDRESS_HOST_MAX],
        port[8];
    bool has_credentials = head->base.credentials != NULL;
    if (setup->listen == NULL)
        setup->listen = has_credentials ? "tcp://*:7602" : "tcp://127.0.0.1:7602";
    if (!has_credentials || setup->members.count > 0)
        return ERR_NONE;
    if (setup->advertise != NULL || !probe_is_wildcard(setup->listen) ||
        !probe_split(setup->listen, listen_host, port))
        return count_initial_members(head);
    TRY(founders_find_host(&head->base, host));
    server_address_print(host, port, endpoint);
    if (strlen(host) >= ADDRESS_HOST_MAX) {
        fprintf(stderr, "node/address: '%s' is longer than 253 characters\n", host);
        return ERR_CONFIG;
    }
    memcpy(setup->own, endpoint, strlen(endpoint) + 1);
    setup->advertise = setup->own;
    return setup->expect == 0 ? founders_count(&head->base, host, &setup->expect) : ERR_NONE;
}

enum err setup_resolve_advertise(struct setup_head *head, const uint8_t key[KEY_SIZE])
{
    struct setup *setup = &head->setup;
    TRY(apply_credentials(head));
    if (setup->advertise == NULL)
        setup->advertise = setup->listen;
    if (strlen(setup->advertise) >= RAFT_ENDPOINT_MAX) {
        fprintf(stderr, "consensus/advertise: a host name can have at most 253 characters\n");
        return ERR_CONFIG;
    }
    for (uint32_t i = 0; i < setup->members.count && setup->advertise == setup->listen; i++)
        if (hint_has_key(SPAN_TEXT(setup->members.at[i]), key, setup->own))
            setup->advertise = setup->own;
    return hint_check_reach(setup->advertise, &setup->members);
}

const char *setup_own_endpoint(const struct setup *setup)
{
    return probe_is_wildcard(setup->listen) ? setup->advertise : setup->listen;
}

/* The value is the pid of the supervisor, so a configuration file cannot set it by mistake. */
static bool is_init(const struct setup *setup)
{
    return setup->found != 0 && setup->found == (uint64_t)getppid();
}

/* Without a list of members, nothing says who creates the cluster. On loopback, for a first try,
 * this node does so alone. Elsewhere it waits to be added, so that a new node never starts a second
 * cluster beside a running one. */
static bool joins(const struct setup_head *head)
{
    const struct setup *setup = &head->setup;
    bool configured = setup->members.count > 0 || setup->expect > 0 || is_init(setup);
    return head->base.join != NULL || service_is_replica(&head->base) ||
           (!configured && (setup->is_later_member || !probe_is_loopback(setup->listen)));
}

static enum err read_voters(const struct setup *setup, struct raft_voter voters[OPTION_LIST_MAX],
                            char endpoints[OPTION_LIST_MAX][RAFT_ENDPOINT_MAX])
{
    for (uint32_t i = 0; i < setup->members.count; i++) {
        if (hint_parse(SPAN_TEXT(setup->members.at[i]), &voters[i], endpoints[i]) == ERR_NONE)
            continue;
        fprintf(stderr,
                "consensus/member: '%s' is not 'ENDPOINT PUBLICKEY', as in "
                "tcp://10.0.0.1:7602 and the key that --show-key prints\n",
                setup->members.at[i]);
        return ERR_CONFIG;
    }
    return ERR_NONE;
}

/* A node that was restored, or has lost its disk, has a new key. It learns the members from its log
 * or from the node that it joins, so a full list without that key is outdated rather than wrong. */
static bool is_list_outdated(const struct setup_head *head, const uint8_t key[KEY_SIZE])
{
    const struct setup *setup = &head->setup;
    char endpoint[RAFT_ENDPOINT_MAX], path[PATH_MAX];
    if (setup->expect == 0 || setup->members.count < setup->expect || is_init(setup))
        return false;
    for (uint32_t i = 0; i < setup->members.count; i++)
        if (hint_has_key(SPAN_TEXT(setup->members.at[i]), key, endpoint))
            return false;
    snprintf(path, sizeof path, "%s/identity/high-water", head->base.data);
    return head->base.join != NULL || access(path, F_OK) == 0;
}

enum err setup_open_core(const struct setup_head *head, const struct keys *keys, struct raft **raft)
{
    struct raft_voter voters[OPTION_LIST_MAX];
    char endpoints[OPTION_LIST_MAX][RAFT_ENDPOINT_MAX];
    const struct setup *setup = &head->setup;
    struct raft_options core = {
        .node = keys->node_id,
        .endpoint = setup->advertise,
        .voters = voters,
        .voter_count = is_init(setup) ? 0 : setup->members.count,
        .expect = is_init(setup) ? 1 : (uint32_t)setup->expect,
        .joins = joins(head),
        .joins_by_itself = service_has_servers(&head->base),
        .committed = setup->committed,
        .heartbeat_ms = setup->heartbeat_ms,
        .election_min_ms = setup->election_min_ms,
        .election_max_ms = setup->election_max_ms,
        .catchup_rate = setup->catchup_rate * 1000000,
        .catchup_entries = setup->catchup_entries,
        .seed = random_u64(),
        .history = random_u64(),
    };
    TRY(read_voters(setup, voters, endpoints));
    if (is_list_outdated(head, keys->public_key)) {
        core.voter_count = core.expect = 0;
        core.joins = true;
    }
    memcpy(core.key, keys->public_key, KEY_SIZE);
    random_fill(core.cluster, sizeof core.cluster);
    enum err err = raft_open(raft, &core, clock_now_ms());
    if (err != ERR_NONE)
        fprintf(stderr, "changeagent-consensus: consensus/%s\n", raft_wrong_option(*raft, &core));
    return err;
}

/* A node without keys may become any of the members: it is checked as the first one. */
static enum err read_keys(const struct setup_head *head, struct keys *keys)
{
    enum err err = keys_read(keys, head->base.data);
    if (err != ERR_NOT_FOUND)
        return err;
    struct raft_voter voter = {0};
    char endpoint[RAFT_ENDPOINT_MAX];
    *keys = (struct keys){.node_id = 1};
    if (head->setup.members.count > 0 &&
        hint_parse(SPAN_TEXT(head->setup.members.at[0]), &voter, endpoint) == ERR_NONE)
        memcpy(keys->public_key, voter.key, KEY_SIZE);
    return ERR_NONE;
}

enum err setup_check(struct setup_head *head)
{
    struct keys keys = {0};
    struct raft *raft = NULL;
    enum err err = read_keys(head, &keys);
    if (err == ERR_NONE && head->base.check_addresses)
        err = listener_check("consensus/listen", head->setup.listen);
    if (err == ERR_NONE)
        err = setup_resolve_advertise(head, keys.public_key);
    if (err == ERR_NONE)
        err = setup_open_core(head, &keys, &raft);
    raft_close(&raft);
    keys_close(&keys);
    return err;
}

void setup_announce(struct setup_head *head, const struct raft *raft)
{
    struct raft_status status;
    char cluster[2 * CLUSTER_ID_SIZE + 1];
    if (!is_init(&head->setup) || head->setup.announced)
        return;
    raft_status(raft, &status);
    if (status.role != ROLE_LEADER || status.commit_index == 0)
        return;
    hex_encode(status.cluster, CLUSTER_ID_SIZE, cluster);
    service_announce(&head->base, "founded", cluster);
    head->setup.announced = true;
}

void setup_print_self(const struct setup *setup, const uint8_t key[KEY_SIZE],
                      char text[RAFT_ENDPOINT_MAX + KEY_TEXT_SIZE])
{
    char printed[KEY_TEXT_SIZE];
    keys_print(key, printed);
    snprintf(text, RAFT_ENDPOINT_MAX + KEY_TEXT_SIZE, "%.*s %s", RAFT_ENDPOINT_MAX - 1,
             setup->advertise, printed);
}
