/* link_flow_test.c - large messages, neighbours that do not read, and handlers that take long. */
#define LINK_KIT_IGNORES_SILENCE
#include "tests/kit/link_kit.h"

#include <zmq.h>

/* More than the kernel holds for a socket: in pieces, as the peer reads. */
TEST(a_large_message_goes_through_in_pieces)
{
    struct end server, client;
    open_both(&server, &client);
    CHECK(send_large(&client) == ERR_NONE);
    link_flush(&client.link);
    UNTIL(&server, &client, server.feeds == 1);
    CHECK(client.link.neighbours[0].queue.pending.capacity == 0); /* its memory is given back */
    CHECK(server.downs == 0 && client.downs == 0);
    close_both(&server, &client);
}

/* The neighbour is a plain socket, because libzmq would read ahead. */
TEST(what_waits_for_a_neighbour_is_bounded)
{
    struct end server;
    uint32_t sent = 0;
    enum err err;
    uint8_t bytes[65536];
    open_end(&server, true, 1);
    int fd = raw_neighbour("raw", 7);
    UNTIL(&server, &server, server.ups == 1);
    while ((err = send_large(&server)) == ERR_NONE)
        CHECK(++sent <= CHANNEL_BACKLOG_MAX / LARGE + 1);
    CHECK(err == ERR_BUSY && sent >= CHANNEL_BACKLOG_MAX / LARGE);
    CHECK(server.link.dropped == 1 && link_is_up(&server.link, 0));
    while (send_large(&server) == ERR_BUSY) /* until the neighbour has read one */
        CHECK(recv(fd, bytes, sizeof bytes, 0) != 0);
    close(fd);
    link_close(&server.link);
}

/* A race in libzmq, so it is tried many times. The alarm ends a close that would never return. */
TEST(a_link_closes_while_a_neighbour_with_a_backlog_dies)
{
    struct message message = {.type = MESSAGE_FEED, .feed.effects = SPAN(large, MiB(1) / 2)};
    for (uint32_t i = 0; i < 200; i++) {
        struct end server;
        open_end(&server, true, 1);
        int fd = raw_neighbour("raw", 7);
        UNTIL(&server, &server, server.ups == 1);
        for (uint32_t sent = 0; sent < 3; sent++)
            CHECK(link_send(&server.link, 0, &message) == ERR_NONE);
        alarm(20);
        close(fd);
        link_close(&server.link);
        alarm(0);
    }
}

static bool has_more_input(const struct loop *loop)
{
    for (uint32_t i = 0; i < loop->source_count; i++)
        if (loop->sources[i].marked)
            return true;
    return false;
}

/* One turn does not last as long as there are messages: timers and other neighbours get theirs. */
TEST(slow_handlers_do_not_hold_the_loop)
{
    struct end server, client;
    open_both(&server, &client);
    server.pause_ms = 20;
    for (uint64_t i = 1; i <= 10; i++)
        send_commit(&client, i);
    link_flush(&client.link);
    while (server.commits == 0)
        loop_turn(&server.loop, 5);
    CHECK(server.commits < 5);
    while (server.commits < 10) {
        uint32_t before = server.commits;
        CHECK(has_more_input(&server.loop)); /* so the last turn did not sleep */
        loop_turn(&server.loop, 5);
        CHECK(server.commits < before + 5);
    }
    CHECK(server.last_index == 10);
    close_both(&server, &client);
}

/* The same with the last words of one that is gone: all of them are heard, then it is down. */
TEST(last_words_are_heard_however_long_they_take)
{
    struct end server, client;
    open_both(&server, &client);
    server.pause_ms = 20;
    for (uint64_t i = 1; i <= 10; i++)
        send_commit(&client, i);
    link_flush(&client.link);
    link_close(&client.link);
    while (server.downs == 0) {
        CHECK(link_is_up(&server.link, 0));
        loop_turn(&server.loop, 5);
    }
    CHECK(server.commits == 10);
    struct message message = {.type = MESSAGE_COMMIT};
    CHECK(link_send(&server.link, 0, &message) == ERR_CLOSED);
    link_close(&server.link);
}

/* The end that connects looks only after the connection has ended. */
TEST(the_last_messages_of_the_end_that_binds_are_handled_too)
{
    struct end server, client;
    open_both(&server, &client);
    for (uint64_t i = 1; i <= 10; i++) {
        send_commit(&server, i);
        link_flush(&server.link);
    }
    link_close(&server.link);
    zmq_pollitem_t ended = {.socket = client.link.dialer.channel.monitor, .events = ZMQ_POLLIN};
    CHECK(zmq_poll(&ended, 1, 20000) == 1);
    usleep(50 * 1000); /* libzmq tells the socket shortly after the monitor */
    turn_alone(&client);
    CHECK(client.commits_at_down == 10);
    link_close(&client.link);
}

/* What is said to one that just died is lost, and no harm. */
TEST(who_is_gone_is_noticed_by_who_sends)
{
    struct end server, client;
    open_both(&server, &client);
    link_close(&server.link);
    send_commit(&client, 1);
    link_flush(&client.link);
    turn_alone(&client);
    link_close(&client.link);
}

static int fill_large(void **state)
{
    large = bytes_zeroed(LARGE, 1);
    for (size_t i = 0; i < LARGE; i++)
        large[i] = (uint8_t)(i * 31 + i / 977);
    return 0;
}

static int free_large(void **state)
{
    bytes_free(large);
    return 0;
}
#define L(name) cmocka_unit_test_setup_teardown(name, fill_large, free_large)

/* Both connections have input when the server next looks, and libzmq takes from them in turn. */
TEST(the_last_messages_of_a_life_come_before_its_end_and_the_next_life)
{
    struct end server;
    SCOPED(bytes) wire = {0};
    open_end(&server, true, 1);
    int first = raw_neighbour("raw", 7);
    UNTIL(&server, &server, server.ups == 1);
    for (uint64_t i = 1; i <= 40; i++)
        add_message(&wire, &(struct message){.type = MESSAGE_COMMIT, .commit = {i, 1}});
    raw_send(first, bytes_span(&wire));
    close(first);
    int second = raw_neighbour("raw", 8);
    server.pause_ms = 5;
    UNTIL(&server, &server, server.ups == 2);
    CHECK(server.commits_at_down == 40 && server.downs_at_up == 1);
    CHECK(server.downs == 1 && link_is_up(&server.link, 1));
    close(second);
    link_close(&server.link);
}

/* No event says that the first connection has ended. */
TEST(a_new_life_replaces_a_session_that_is_still_open)
{
    struct end server;
    open_end(&server, true, 1);
    int first = raw_neighbour("raw", 7);
    UNTIL(&server, &server, server.ups == 1);
    int second = raw_neighbour("raw", 8);
    UNTIL(&server, &server, server.ups == 2);
    CHECK(server.downs_at_up == 1);
    close(first);
    close(second);
    link_close(&server.link);
}

LINK_TEST_MAIN(L(a_large_message_goes_through_in_pieces), L(what_waits_for_a_neighbour_is_bounded),
               L(a_link_closes_while_a_neighbour_with_a_backlog_dies))
