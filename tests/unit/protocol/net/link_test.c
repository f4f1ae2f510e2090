/* link_test.c - hello, new lives, and the end of a connection. What is refused:
 * link_refusal_test.c. */
#include "tests/kit/link_kit.h"

TEST(a_conversation_opens_with_hello_and_carries_messages)
{
    struct end server, client;
    open_both(&server, &client);
    send_commit(&client, 42);
    UNTIL(&server, &client, server.commits == 1);
    CHECK(server.last_index == 42);
    close_both(&server, &client);
}

/* The turn of who says it goes on: only the other end turns. */
TEST(what_is_pushed_has_left_before_the_turn_ends)
{
    struct end server, client;
    open_both(&server, &client);
    send_commit(&client, 43);
    link_flush(&client.link);
    UNTIL(&server, &server, server.commits == 1);
    CHECK(server.last_index == 43);
    close_both(&server, &client);
}

TEST(a_new_life_is_reported_as_down_and_up)
{
    struct end server, client, again;
    open_end(&server, true, 1);
    open_end(&client, false, 2);
    UNTIL(&server, &client, client.ups == 1);
    link_close(&server.link);
    open_end(&again, true, 3);
    UNTIL(&again, &client, client.downs == 1 && client.ups == 2 && again.ups == 1);
    send_commit(&client, 7);
    UNTIL(&again, &client, again.commits == 1);
    link_close(&client.link);
    link_close(&again.link);
}

TEST(silence_is_reported_as_down)
{
    struct end server, client;
    open_end(&server, true, 1);
    open_end(&client, false, 2);
    UNTIL(&server, &client, server.ups == 1);
    turn_alone(&server);
    close_both(&server, &client);
}

/* Both say so often enough that they are there, though nobody has anything to say. */
/* Its loop does not turn, but its work says so. */
TEST(a_busy_process_shows_that_it_is_alive)
{
    struct end server, client;
    open_both(&server, &client);
    for (uint64_t until_ms = clock_now_ms() + 2 * LINK_SILENCE_MS; clock_now_ms() < until_ms;) {
        link_show_alive(&server.link);
        loop_turn(&client.loop, 10);
    }
    CHECK(client.downs == 0);
    turn_alone(&client);
    close_both(&server, &client);
}

TEST(a_quiet_conversation_lasts)
{
    struct end server, client;
    open_both(&server, &client);
    uint64_t began_ms = clock_now_ms();
    UNTIL(&server, &client, clock_now_ms() - began_ms > LINK_SILENCE_MS + LINK_ALIVE_MS);
    CHECK(server.downs == 0 && client.downs == 0);
    close_both(&server, &client);
}

/* The one that was paused finds the newest words of the other before it notices any silence. */
TEST(who_was_paused_answers_the_hello_of_one_that_gave_it_up)
{
    struct end server, client;
    open_both(&server, &client);
    turn_alone(&client);
    UNTIL(&server, &client, client.ups == 2);
    send_commit(&client, 9);
    UNTIL(&server, &client, server.commits == 1);
    close_both(&server, &client);
}

/* The other way round: the one that binds gave up the one that was paused. */
TEST(who_was_given_up_while_paused_begins_anew)
{
    struct end server, client;
    open_both(&server, &client);
    turn_alone(&server);
    UNTIL(&server, &client, server.ups == 2 && client.ups == 2);
    CHECK(client.downs == 1);
    send_commit(&client, 10);
    UNTIL(&server, &client, server.commits == 1);
    close_both(&server, &client);
}

/* A death is known at once, without waiting for silence. */
TEST(the_end_of_a_connection_is_reported_as_down)
{
    struct end server, client;
    open_both(&server, &client);
    send_commit(&client, 3);
    loop_turn(&client.loop, 0); /* it is on its way */
    link_close(&client.link);
    uint64_t began_ms = clock_now_ms();
    turn_alone(&server);
    CHECK(clock_now_ms() - began_ms < LINK_SILENCE_MS);
    CHECK(server.commits == 1); /* its last words are heard */
    link_close(&server.link);
}

TEST(nobody_there_is_an_error_not_a_drop)
{
    struct end client;
    open_end(&client, false, 2);
    struct message message = {.type = MESSAGE_COMMIT};
    CHECK(link_send(&client.link, 0, &message) == ERR_CLOSED);
    link_close(&client.link);
}

TEST(the_messages_of_a_turn_travel_as_one_batch)
{
    struct end server, client;
    open_both(&server, &client);
    for (uint64_t i = 1; i <= 100; i++)
        send_commit(&client, i);
    CHECK(client.link.neighbours[0].queue.pending.size > 100);
    UNTIL(&server, &client, server.commits == 100);
    CHECK(server.last_index == 100 && server.link.neighbours[0].queue.batches);
    close_both(&server, &client);
}

static enum err reply_large(void *owner, uint32_t neighbour, const struct message *message)
{
    struct end *end = owner;
    const struct message reply = {.type = MESSAGE_FEED, .feed.effects = SPAN(large, MiB(1))};
    end->commits++;
    link_notify(&end->link, neighbour, &reply);
    return ERR_NONE;
}

static enum err count_reply(void *owner, uint32_t neighbour, const struct message *message)
{
    ((struct end *)owner)->feeds++;
    return ERR_NONE;
}

TEST(a_link_that_waits_for_its_readers_drops_no_reply)
{
    enum { REQUESTS = 200 };
    static link_handler *const own[MESSAGE_TYPE_MAX] = {ON(COMMIT, reply_large),
                                                        ON(FEED, count_reply)};
    struct end server, client;
    large = bytes_zeroed(1, MiB(1));
    open_both(&server, &client);
    server.options.handlers = client.options.handlers = own;
    link_wait_for_readers(&server.link);
    for (uint64_t i = 1; i <= REQUESTS; i++)
        send_commit(&client, i);
    while (server.commits < REQUESTS && !server.link.router.is_paused) {
        link_show_alive(&client.link);
        link_flush(&client.link);
        loop_turn(&server.loop, 1);
    }
    CHECK(server.commits < REQUESTS);
    UNTIL(&server, &client, client.feeds == REQUESTS);
    CHECK(server.link.dropped == 0 && server.downs == 0);
    close_both(&server, &client);
    bytes_free(large);
    large = NULL;
}

TEST(a_path_that_was_removed_comes_back)
{
    struct end server, client;
    open_end(&server, true, 1);
    CHECK(unlink(path) == 0);
    open_end(&client, false, 2);
    UNTIL(&server, &client, client.ups == 1);
    close_both(&server, &client);
}

/* libzmq stops when 2000 events of a monitor are unread. */
TEST(many_connections_do_not_block_a_process_that_is_busy)
{
    struct end server, client;
    uint8_t byte;
    open_end(&server, true, 1);
    for (uint32_t i = 0; i < 2500; i++) {
        int fd = raw_connect();
        raw_receive(fd, &byte, 1);
        close(fd);
    }
    open_end(&client, false, 2);
    UNTIL(&server, &client, client.ups == 1);
    close_both(&server, &client);
}

LINK_TEST_MAIN()
