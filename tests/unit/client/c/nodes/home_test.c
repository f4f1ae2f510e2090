/* home_test.c - when a handle that began with a watch opens more connections. */
#include "client/c/handle/client.h"

#include "protocol/zmtp/conn.h"
#include "tests/kit/client_kit.h"

/* Returns the node of the watch when it is ready. The watch itself sends no request. */
static struct node *open_watch(struct ca *ca)
{
    struct ca_watch *watch;
    CHECK(ca_watch_open(ca, NULL, &watch) == CA_OK);
    ca_watch_close(watch);
    while (ca->home.is_searching)
        ca_poll(ca, 10);
    return &ca->nodes[ca->endpoints.current];
}

TEST(a_write_connects_a_watcher_to_all_nodes)
{
    struct stage *stage = stage_open(2, 60000);
    struct ca *ca = stage->ca;
    open_watch(ca);
    CHECK(ca->endpoints.at[1 - ca->endpoints.current].is_closed);
    CHECK(put_text(ca, "text", "tag", NULL) == CA_OK);
    CHECK(!ca->endpoints.at[0].is_closed && !ca->endpoints.at[1].is_closed);
    stage_close(stage);
}

TEST(the_time_of_a_busy_node_begins_when_it_was_last_heard)
{
    struct stage *stage = stage_open(2, 60000);
    struct ca *ca = stage->ca;
    uint64_t heard_ms = open_watch(ca)->conn.received_ms;
    const struct endpoint *other = &ca->endpoints.at[1 - ca->endpoints.current];
    home_tick(ca, heard_ms + 6500);
    endpoints_silent(&ca->endpoints, ca->endpoints.current, heard_ms + 6500);
    home_tick(ca, heard_ms + 9000);
    CHECK(other->is_closed);
    home_tick(ca, heard_ms + 10000 + client_allowance_ms(&ca->nodes[ca->endpoints.current]));
    CHECK(!other->is_closed);
    stage_close(stage);
}

TEST(the_first_ping_after_a_quiet_time_does_not_restart_the_silence)
{
    struct stage *stage = stage_open(1, 60000);
    struct conn *conn = &open_watch(stage->ca)->conn;
    uint64_t heard_ms = conn->heard_ms + 60000;
    conn->heard_ms = conn->moved_ms = heard_ms;
    conn_heartbeat_tick(conn, heard_ms + stage->ca->handlers.heartbeat_ms);
    CHECK(conn->pinged_ms > heard_ms && conn->heard_ms == heard_ms);
    stage_close(stage);
}

/* Puts the watcher on the second node of its order, and returns whether it goes back to the first
 * at its next visit. Both nodes have the same history. */
static bool returns_to_first_node(bool is_retired)
{
    struct stage *stage = stage_open(2, 60000);
    struct ca *ca = stage->ca;
    uint32_t first = (uint32_t)(open_watch(ca) - ca->nodes);
    home_close(ca, first);
    home_need(ca, 1 - first, clock_now_ms());
    ca->endpoints.current = 1 - first;
    while (ca->endpoints.at[1 - first].state != ENDPOINT_READY)
        ca_poll(ca, 10);
    for (size_t i = 0; i < 2; i++) /* only the next hello shows it */
        atomic_store(&stage->nodes[i].retired, is_retired);
    home_close(ca, first);
    ca->endpoints.current = 1 - first;
    ca->home.return_ms = 0;
    home_tick(ca, clock_now_ms());
    CHECK(ca->home.visited == first);
    while (ca->home.visited != CLIENT_ANY)
        ca_poll(ca, 10);
    bool has_returned = ca->endpoints.current == first;
    stage_close(stage);
    return has_returned;
}

TEST(a_watcher_returns_to_its_first_node_unless_that_is_retired)
{
    CHECK(returns_to_first_node(false));
    CHECK(!returns_to_first_node(true));
}

TEST_MAIN()
