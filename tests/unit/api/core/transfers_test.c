/* transfers_test.c - only a crowd that loses packets is limited, and only as far as that helps. */
#include "api/core/transfers.h"
#include "tests/kit/test.h"

enum { CLIENTS = 1000, CROWD = 7, TICK_MS = 200 };

/* The clients, each with a connection that has its number. */
static struct world {
    struct transfers transfers;
    struct transfer_sample samples[CLIENTS];
    uint32_t running, resumed;
    uint64_t now_ms, last_ticket;
} world;

static void start(uint64_t client)
{
    world.samples[client] = (struct transfer_sample){1, true, true, 0, 0};
    transfers_start(&world.transfers, (struct transfer_id){.conn = client}, CROWD,
                    &world.samples[client], world.now_ms);
    world.running++;
}

static struct transfer_sample sample(void *owner, struct transfer_id id)
{
    return world.samples[id.conn];
}

static bool resume(void *owner, uint64_t ticket, struct transfer_id *id)
{
    *id = (struct transfer_id){.conn = ticket};
    CHECK(ticket > world.last_ticket);
    world.last_ticket = ticket;
    world.resumed++;
    return true;
}

/* Each running transfer delivers and loses this many packets. Resumed clients then start. */
static void tick(uint32_t delivered, uint32_t lost)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        world.samples[i].sent += delivered + lost;
        world.samples[i].resent += lost;
    }
    world.resumed = 0;
    transfers_tick(&world.transfers, world.now_ms += TICK_MS, sample, resume, NULL);
    for (uint32_t i = 0; i < world.resumed; i++)
        start(world.last_ticket - i);
}

static void begin(uint32_t lost)
{
    world = (struct world){0};
    for (uint64_t client = 0; client < TRANSFERS_LIMIT_FIRST; client++)
        start(client);
    tick(100, lost);
}

static void defer_the_rest(void)
{
    for (uint64_t client = TRANSFERS_LIMIT_FIRST; client < CLIENTS; client++)
        CHECK(transfers_defer(&world.transfers, CROWD, client));
}

static uint64_t ten_bytes(void *owner, struct transfer_id id)
{
    return 10;
}

TEST(a_crowd_that_loses_few_packets_has_no_limit)
{
    begin(2);
    CHECK(!transfers_defer(&world.transfers, CROWD, 99));
    transfers_close(&world.transfers);
}

TEST(a_congested_crowd_does_not_hold_up_another)
{
    begin(20);
    CHECK(transfers_defer(&world.transfers, CROWD, 98));
    CHECK(!transfers_defer(&world.transfers, CROWD + 1, 99));
    transfers_close(&world.transfers);
}

TEST(on_a_shared_link_few_transfers_run_and_the_others_follow_in_order)
{
    begin(20);
    defer_the_rest();
    for (int i = 0; i < 100; i++)
        tick(800 / world.running, 3);
    CHECK(world.running == 2 * TRANSFERS_LIMIT_FIRST);
    world.samples[0].bytes = 0;
    tick(50, 3);
    CHECK(world.resumed == 1 && !transfers_has(&world.transfers, (struct transfer_id){0}));
    transfers_close(&world.transfers);
}

/* Returns how many reads are resumed while nothing is sent for this long, and none of them starts.
 */
static uint32_t resumed_within(uint64_t duration_ms)
{
    world.resumed = 0;
    for (uint64_t end_ms = world.now_ms + duration_ms; world.now_ms < end_ms;)
        transfers_tick(&world.transfers, world.now_ms += TICK_MS, sample, resume, NULL);
    return world.resumed;
}

TEST(a_client_that_does_not_read_loses_its_turn_and_a_resumed_read_keeps_it)
{
    begin(20);
    defer_the_rest();
    for (size_t i = 0; i < CLIENTS; i++)
        world.samples[i].uses_link = false;
    CHECK(resumed_within(TRANSFERS_IDLE_MS - TICK_MS) == 0);
    CHECK(resumed_within(TICK_MS) == 2 * TRANSFERS_LIMIT_FIRST);
    CHECK(resumed_within(TRANSFERS_RESERVED_MS - TICK_MS) == 0);
    CHECK(resumed_within(TICK_MS) > 0);
    transfers_close(&world.transfers);
}

TEST(the_limit_falls_again_when_the_link_becomes_narrow)
{
    begin(20);
    defer_the_rest();
    while (world.running < 8 * TRANSFERS_LIMIT_FIRST)
        tick(100, 0);
    for (uint32_t i = 0; i < 500; i++) {
        world.samples[i].bytes = 0;
        world.running--;
        tick(800 / world.running, 10);
    }
    CHECK(world.running <= 2 * TRANSFERS_LIMIT_FIRST);
    transfers_close(&world.transfers);
}

TEST(a_gain_at_the_cost_of_another_crowd_does_not_raise_the_limit)
{
    begin(20);
    for (uint64_t client = CLIENTS - TRANSFERS_LIMIT_FIRST * 4; client < CLIENTS; client++) {
        world.samples[client] = world.samples[0];
        transfers_start(&world.transfers, (struct transfer_id){.conn = client}, CROWD + 1,
                        &world.samples[client], world.now_ms);
    }
    tick(100, 20);
    CHECK(transfers_defer(&world.transfers, CROWD + 1, CLIENTS));
    defer_the_rest();
    for (int i = 0; i < 100; i++) {
        world.samples[CLIENTS - 1].sent += 100000 - 100 * world.running;
        tick(100, 3);
    }
    CHECK(world.running == 2 * TRANSFERS_LIMIT_FIRST);
    transfers_close(&world.transfers);
}

TEST(on_links_of_their_own_all_transfers_run_soon_although_they_lose_packets)
{
    begin(20);
    defer_the_rest();
    while (world.now_ms < 10 * (uint64_t)TRANSFERS_ROUND_MS)
        tick(100, 20);
    CHECK(world.running == CLIENTS);
    memset(world.samples, 0, sizeof world.samples);
    tick(0, 0);
    CHECK(world.transfers.by_id.count == 0 && world.transfers.crowds.count == 0);
}

TEST(only_what_remains_of_a_recent_counted_reply_is_new)
{
    begin(0);
    start(0);
    transfers_count_newest(&world.transfers, 1000);
    start(1);
    transfers_count_newest(&world.transfers, 3);
    start(2);
    CHECK(transfers_new_bytes(&world.transfers, TICK_MS, ten_bytes, NULL) == 13);
    CHECK(transfers_new_bytes(&world.transfers, TICK_MS + TRANSFERS_NEW_MS, ten_bytes, NULL) == 0);
    transfers_close(&world.transfers);
}

TEST_MAIN()
