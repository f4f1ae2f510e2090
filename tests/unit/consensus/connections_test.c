/* connections_test.c - from slots to links: whom a node tries, where, and for how long.
 *
 * The wires are played: what connections.c sets is kept, and a link can be up or down. */
#include "consensus/connections.h"

#include "tests/kit/raft_kit.h"

#include <stdio.h>

static struct {
    bool up, resolving, greeting;
    uint32_t set;
    char endpoint[RAFT_ENDPOINT_MAX];
} wires[RAFT_PEERS_MAX];

static enum err next_set;

enum err peer_link_set(struct peer_link *link, uint32_t slot, const uint8_t key[KEY_SIZE],
                       const char *endpoint)
{
    wires[slot].set++;
    snprintf(wires[slot].endpoint, sizeof wires[slot].endpoint, "%s", endpoint);
    return next_set;
}

bool peer_link_is_up(const struct peer_link *link, uint32_t slot)
{
    return wires[slot].up;
}

const char *peer_link_peer_endpoint(const struct peer_link *link, uint32_t slot)
{
    return wires[slot].endpoint;
}

bool peer_link_is_resolving(const struct peer_link *link, uint32_t slot)
{
    return wires[slot].resolving;
}

bool peer_link_is_greeting(const struct peer_link *link, uint32_t slot)
{
    return wires[slot].greeting;
}

void peer_link_peer_address(const struct peer_link *link, uint32_t slot,
                            char text[ADDRESS_TEXT_MAX])
{
    snprintf(text, ADDRESS_TEXT_MAX, "%s", wires[slot].endpoint);
}

struct stage {
    struct kit kit;
    struct connections connections;
};

static void open_stage(struct stage *stage)
{
    *stage = (struct stage){0};
    memset(wires, 0, sizeof wires);
    next_set = ERR_NONE;
    kit_open(&stage->kit);
    for (uint32_t slot = SLOT_2; slot <= SLOT_3; slot++) /* of the list that the kit begins with */
        stage->kit.raft->peers.at[slot].hint_count = 0;
    connections_connect(&stage->connections, stage->kit.raft, NULL);
}

static bool is_at(uint32_t slot, const char *endpoint)
{
    return strcmp(wires[slot].endpoint, endpoint) == 0;
}

static void hint(struct stage *stage, uint32_t slot, const char *endpoint)
{
    peers_add_hint(&stage->kit.raft->peers.at[slot], endpoint);
}

static void look(struct stage *stage, uint64_t now_ms)
{
    connections_check_hints(&stage->connections, stage->kit.raft, NULL, now_ms);
}

TEST(links_are_set_when_the_peers_change_and_not_else)
{
    struct stage stage;
    open_stage(&stage);
    CHECK(wires[SLOT_2].set == 1 && wires[SLOT_3].set == 1 && is_at(SLOT_2, "tcp://x"));
    connections_connect(&stage.connections, stage.kit.raft, NULL);
    CHECK(wires[SLOT_2].set == 1);
    next_set = ERR_BAD_REQUEST; /* told in the log; the others are set all the same */
    stage.kit.raft->peers.version++;
    connections_connect(&stage.connections, stage.kit.raft, NULL);
    CHECK(wires[SLOT_2].set == 2 && wires[SLOT_3].set == 2);
    kit_close(&stage.kit);
}

TEST(who_is_dead_where_it_should_be_is_tried_where_a_hint_says)
{
    struct stage stage;
    open_stage(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    hint(&stage, SLOT_3, "tcp://x"); /* the same as in the configuration: nothing to try */
    look(&stage, 1000);
    look(&stage, 3999);
    CHECK(is_at(SLOT_2, "tcp://x"));
    look(&stage, 4000);
    CHECK(is_at(SLOT_2, "tcp://y") && wires[SLOT_3].set == 1);
    look(&stage, 6999);
    CHECK(is_at(SLOT_2, "tcp://y"));
    look(&stage, 7000); /* not there either: back, in turn */
    CHECK(is_at(SLOT_2, "tcp://x"));
    kit_close(&stage.kit);
}

/* The file of discovery names the new address, and a member that is asked the old one. */
TEST(of_several_hints_each_is_tried_in_turn)
{
    static const char *const turns[] = {"tcp://y", "tcp://z", "tcp://x", "tcp://y"};
    struct stage stage;
    open_stage(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    hint(&stage, SLOT_2, "tcp://x");
    hint(&stage, SLOT_2, "tcp://z");
    look(&stage, 1000);
    for (uint64_t i = 0; i < COUNT_OF(turns); i++) {
        look(&stage, 4000 + 3000 * i);
        CHECK(is_at(SLOT_2, turns[i]));
    }
    kit_close(&stage.kit);
}

TEST(a_handshake_is_not_interrupted_for_a_hint)
{
    struct stage stage;
    open_stage(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    look(&stage, 1000);
    wires[SLOT_2].greeting = true;
    look(&stage, 9000);
    CHECK(is_at(SLOT_2, "tcp://x"));
    wires[SLOT_2].greeting = false;
    look(&stage, 9400);
    CHECK(is_at(SLOT_2, "tcp://y"));
    kit_close(&stage.kit);
}

TEST(who_answers_is_left_where_it_is)
{
    struct stage stage;
    open_stage(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    look(&stage, 1000);
    wires[SLOT_2].up = true;
    look(&stage, 3000); /* patience begins anew */
    wires[SLOT_2].up = false;
    look(&stage, 4000);
    look(&stage, 6999);
    CHECK(is_at(SLOT_2, "tcp://x"));
    look(&stage, 7000);
    CHECK(is_at(SLOT_2, "tcp://y"));
    kit_close(&stage.kit);
}

/* The peers change while it is tried elsewhere: who answers there stays, who does not goes back. */
TEST(a_change_of_the_peers_keeps_what_works)
{
    struct stage stage;
    open_stage(&stage);
    for (uint32_t slot = SLOT_2; slot <= SLOT_3; slot++)
        hint(&stage, slot, "tcp://y");
    look(&stage, 1000);
    look(&stage, 4000);
    CHECK(is_at(SLOT_2, "tcp://y") && is_at(SLOT_3, "tcp://y"));
    wires[SLOT_2].up = true;
    stage.kit.raft->peers.version++;
    connections_connect(&stage.connections, stage.kit.raft, NULL);
    CHECK(is_at(SLOT_2, "tcp://y") && is_at(SLOT_3, "tcp://x"));
    stage.kit.raft->peers.at[SLOT_2].hint_count = 0; /* the slot has another peer */
    stage.kit.raft->peers.version++;
    connections_connect(&stage.connections, stage.kit.raft, NULL);
    CHECK(is_at(SLOT_2, "tcp://x"));
    kit_close(&stage.kit);
}

static void open_with_credentials(struct stage *stage)
{
    open_stage(stage);
    stage->connections.follows_moves = true;
    peers_add(&stage->kit.raft->peers, stage->kit.raft->peers.at[SLOT_2].key, "tcp://n2:7");
    stage->kit.raft->peers.at[SLOT_2].hint_count = 0;
    connections_connect(&stage->connections, stage->kit.raft, NULL);
}

TEST(a_peer_is_called_back_where_it_calls_from_and_is_looked_for_there_first)
{
    struct stage stage;
    open_with_credentials(&stage);
    connections_on_call(&stage.connections, stage.kit.raft, SLOT_2, "fd00::2", 1000);
    look(&stage, 1400);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    look(&stage, 1800);
    CHECK(is_at(SLOT_2, "tcp://[fd00::2]:7"));
    wires[SLOT_2].up = true;
    look(&stage, 2200);
    memset(wires, 0, sizeof wires);
    stage.connections =
        (struct connections){.follows_moves = true, .cache = stage.connections.cache};
    connections_connect(&stage.connections, stage.kit.raft, NULL);
    CHECK(is_at(SLOT_2, "tcp://[fd00::2]:7"));
    look(&stage, 3000);
    look(&stage, 4500);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    kit_close(&stage.kit);
}

TEST(with_credentials_a_new_hint_is_tried_immediately)
{
    struct stage stage;
    open_with_credentials(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    look(&stage, 1000);
    CHECK(is_at(SLOT_2, "tcp://y"));
    look(&stage, 2500);
    look(&stage, 2900);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    kit_close(&stage.kit);
}

static void call(struct stage *stage, const char *host, uint64_t now_ms)
{
    connections_on_call(&stage->connections, stage->kit.raft, SLOT_2, host, now_ms);
}

static void change_peers(struct stage *stage)
{
    stage->kit.raft->peers.version++;
    connections_connect(&stage->connections, stage->kit.raft, NULL);
}

static void configure(struct stage *stage, const char *endpoint)
{
    snprintf(stage->kit.raft->peers.at[SLOT_2].endpoint, RAFT_ENDPOINT_MAX, "%s", endpoint);
    change_peers(stage);
}

TEST(without_credentials_a_caller_is_not_called_back)
{
    struct stage stage;
    open_with_credentials(&stage);
    stage.connections.follows_moves = false;
    call(&stage, "10.0.0.2", 1000);
    for (uint64_t now_ms = 1000; now_ms < 10000; now_ms += 500) {
        look(&stage, now_ms);
        CHECK(is_at(SLOT_2, "tcp://n2:7"));
    }
    kit_close(&stage.kit);
}

TEST(a_caller_is_ignored_if_no_endpoint_can_be_made_of_its_address)
{
    struct stage stage;
    char host[RAFT_ENDPOINT_MAX] = "";
    open_with_credentials(&stage);
    memset(host, 'a', sizeof host - 1);
    call(&stage, host, 1000);
    look(&stage, 2000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    configure(&stage, "ipc://n2");
    call(&stage, "10.0.0.2", 3000);
    look(&stage, 4000);
    CHECK(is_at(SLOT_2, "ipc://n2"));
    kit_close(&stage.kit);
}

TEST(a_peer_behind_nat_is_tried_at_its_configured_endpoint_again)
{
    struct stage stage;
    open_with_credentials(&stage);
    call(&stage, "10.0.0.2", 1000);
    look(&stage, 1500);
    look(&stage, 2999);
    CHECK(is_at(SLOT_2, "tcp://10.0.0.2:7"));
    look(&stage, 3000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    look(&stage, 5999);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    kit_close(&stage.kit);
}

TEST(a_call_does_not_disturb_a_working_connection_and_is_forgotten)
{
    struct stage stage;
    open_with_credentials(&stage);
    wires[SLOT_2].up = true;
    call(&stage, "10.0.0.2", 1000);
    look(&stage, 2000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    look(&stage, 11001);
    wires[SLOT_2].up = false;
    look(&stage, 12000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    look(&stage, 15000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    kit_close(&stage.kit);
}

TEST(a_slow_lookup_is_interrupted_only_by_a_new_address)
{
    struct stage stage;
    open_with_credentials(&stage);
    address_cache_set(&stage.connections.cache, "tcp://n2:7", "tcp://10.0.0.9:7");
    wires[SLOT_2].resolving = true;
    look(&stage, 1000);
    look(&stage, 20000);
    CHECK(is_at(SLOT_2, "tcp://n2:7"));
    call(&stage, "10.0.0.2", 20000);
    look(&stage, 20500);
    CHECK(is_at(SLOT_2, "tcp://10.0.0.2:7"));
    kit_close(&stage.kit);
}

TEST(a_hint_of_the_configured_endpoint_does_not_hide_a_new_one)
{
    struct stage stage;
    open_with_credentials(&stage);
    hint(&stage, SLOT_2, "tcp://y");
    hint(&stage, SLOT_2, "tcp://n2:7");
    look(&stage, 1000);
    CHECK(is_at(SLOT_2, "tcp://y"));
    change_peers(&stage); /* the attempt continues */
    CHECK(is_at(SLOT_2, "tcp://y"));
    kit_close(&stage.kit);
}

TEST(a_newly_registered_endpoint_is_used_unless_it_is_a_name_and_the_peer_is_connected)
{
    static const struct {
        bool up;
        const char *registered, *used;
    } cases[] = {{true, "tcp://new:7", "tcp://n2:7"},
                 {false, "tcp://new:7", "tcp://new:7"},
                 {true, "tcp://10.0.0.2:7", "tcp://10.0.0.2:7"}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct stage stage;
        open_with_credentials(&stage);
        hint(&stage, SLOT_2, "tcp://n2:7");
        wires[SLOT_2].up = cases[i].up;
        configure(&stage, cases[i].registered);
        CHECK(is_at(SLOT_2, cases[i].used));
        kit_close(&stage.kit);
    }
}

TEST(a_peer_without_any_endpoint_is_not_tried)
{
    struct stage stage;
    open_stage(&stage);
    configure(&stage, "");
    uint32_t set = wires[SLOT_2].set;
    look(&stage, 1000);
    look(&stage, 9000);
    CHECK(is_at(SLOT_2, "") && wires[SLOT_2].set == set);
    kit_close(&stage.kit);
}

TEST_MAIN()
