/* peer_link_test.c - the wires between servers: who is found, who is believed, who is let in. */
#include "protocol/net/peer_link.h"

#include "common/clock.h"
#include "protocol/message.h"
#include "tests/kit/hostname_kit.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zmq.h>

/* What one side heard last, and how often. */
struct heard {
    uint32_t count, slot;
    enum message_type type;
    uint64_t life;
};

struct side {
    struct loop loop;
    struct peer_link link;
    struct keys keys;
    struct heard received, replied;
    uint32_t downs, down_slot;
    uint64_t route; /* of the message that was received last */
};

static void on_message(void *owner, uint32_t slot, const struct message *message)
{
    struct side *side = owner;
    uint32_t count = side->received.count + 1;
    side->received = (struct heard){count, slot, message->type, message->claim.life};
    side->route = side->link.route;
}

static void on_reply(void *owner, uint32_t slot, const struct message *message)
{
    struct side *side = owner;
    uint32_t count = side->replied.count + 1;
    side->replied = (struct heard){count, slot, message->type, message->claimed.life};
}

static void on_down(void *owner, uint32_t slot)
{
    struct side *side = owner;
    side->downs++;
    side->down_slot = slot;
}

static const struct peer_link_handlers rules = {on_message, on_reply, on_down, NULL};

#define UNTIL(a, b, condition)                                     \
    for (uint64_t until = clock_now_ms() + 20000; !(condition);) { \
        CHECK(clock_now_ms() < until);                             \
        loop_turn(&(a)->loop, 1);                                  \
        loop_turn(&(b)->loop, 1);                                  \
    }

static void make_keys(struct keys *keys)
{
    char public_text[41], secret_text[41];
    CHECK(zmq_curve_keypair(public_text, secret_text) == 0);
    CHECK(zmq_z85_decode(keys->public_key, public_text) != NULL);
    CHECK(zmq_z85_decode(keys->secret_key, secret_text) != NULL);
}

static void open_side(struct side *side, const char *listen)
{
    side->loop.now_ms = clock_now_ms();
    CHECK(peer_link_open(&side->link, &side->loop, &side->keys, listen, &rules, side) == ERR_NONE);
}

/* A listener that breaks the protocol: it takes connections and answers with bytes. Gives its port.
 */
static int open_nonsense(uint16_t *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    CHECK(fd >= 0);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    CHECK(bind(fd, (struct sockaddr *)&address, size) == 0 && listen(fd, 8) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&address, &size) == 0);
    *port = ntohs(address.sin_port);
    return fd;
}

/* ZMTP 3.0 with the mechanism NULL, which is refused. */
static bool answer_nonsense(int fd)
{
    static const uint8_t greeting[64] = {0xff, 0,    0, 0, 0,   0,   0,   0,
                                         1,    0x7f, 3, 0, 'N', 'U', 'L', 'L'};
    int client = accept(fd, NULL, NULL);
    if (client < 0)
        return false;
    bool sent = write(client, greeting, sizeof greeting) == (ssize_t)sizeof greeting;
    uint64_t until_ms = clock_now_ms() + 200;
    uint8_t bytes[256];
    while (clock_now_ms() < until_ms && recv(client, bytes, sizeof bytes, MSG_DONTWAIT) != 0)
        continue;
    close(client);
    return sent;
}

TEST(who_found_nonsense_at_an_address_comes_back_to_it)
{
    struct side here = {0}, there = {0};
    char endpoint[64];
    uint16_t port;
    int fd = open_nonsense(&port);
    make_keys(&here.keys);
    make_keys(&there.keys);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", port);
    open_side(&here, "tcp://127.0.0.1:*");
    CHECK(peer_link_set(&here.link, 0, there.keys.public_key, endpoint) == ERR_NONE);
    uint64_t until_ms = clock_now_ms() + 10000;
    bool answered = false;
    while (!answered && clock_now_ms() < until_ms) {
        loop_turn(&here.loop, 10);
        answered = answer_nonsense(fd);
    }
    CHECK(answered);
    close(fd);
    open_side(&there, endpoint);
    CHECK(peer_link_set(&there.link, 0, here.keys.public_key, "") == ERR_NONE);
    until_ms = clock_now_ms() + 20000;
    while (!peer_link_is_up(&here.link, 0) && clock_now_ms() < until_ms) {
        loop_turn(&here.loop, 5);
        loop_turn(&there.loop, 5);
    }
    CHECK(peer_link_is_up(&here.link, 0));
    peer_link_close(&here.link);
    peer_link_close(&there.link);
}

/* ---- two that know each other ---------------------------------------------------------------- */

enum { HERE = 1, THERE = 3 }; /* the slots in which each has the other */

static void set_peer(struct side *side, uint32_t slot, const struct side *other)
{
    char endpoint[PEER_LINK_ENDPOINT_MAX];
    peer_link_endpoint(&other->link, endpoint);
    CHECK(peer_link_set(&side->link, slot, other->keys.public_key, endpoint) == ERR_NONE);
}

static void open_both(struct side *here, struct side *there)
{
    make_keys(&here->keys);
    make_keys(&there->keys);
    open_side(here, "tcp://127.0.0.1:*");
    open_side(there, "tcp://127.0.0.1:*");
    set_peer(here, THERE, there);
    set_peer(there, HERE, here);
    UNTIL(here, there, peer_link_is_up(&here->link, THERE) && peer_link_is_up(&there->link, HERE));
}

static void close_both(struct side *here, struct side *there)
{
    peer_link_close(&here->link);
    peer_link_close(&there->link);
}

static void claim(struct side *side, uint32_t slot, uint64_t life)
{
    struct message message = {.type = MESSAGE_CLAIM};
    message.claim.life = life;
    message.claim.endpoint = SPAN_TEXT("here");
    peer_link_send(&side->link, slot, &message);
}

static bool answer_claim(struct side *side, uint64_t route, uint64_t life)
{
    struct message message = {.type = MESSAGE_CLAIMED};
    message.claimed.life = life;
    return peer_link_reply(&side->link, route, &message);
}

TEST(a_message_goes_both_ways)
{
    struct side here = {0}, there = {0};
    open_both(&here, &there);
    for (uint32_t life = 1; life <= 50; life++) {
        claim(&here, THERE, life);
        claim(&there, HERE, 1000 + life);
        UNTIL(&here, &there, here.received.count == life && there.received.count == life);
        CHECK(there.received.slot == HERE && there.received.life == life);
        CHECK(here.received.slot == THERE && here.received.life == 1000 + life);
        CHECK(here.received.type == MESSAGE_CLAIM && there.received.type == MESSAGE_CLAIM);
    }
    CHECK(here.replied.count == 0 && there.replied.count == 0);
    CHECK(here.link.sent == 50 && here.link.dropped == 0 && here.downs == 0);
    close_both(&here, &there);
}

TEST(a_reply_goes_back_on_the_connection_of_what_it_answers)
{
    struct side here = {0}, there = {0};
    open_both(&here, &there);
    claim(&here, THERE, 7);
    UNTIL(&here, &there, there.received.count == 1);
    uint64_t route = there.route;
    CHECK(answer_claim(&there, route, 8));
    UNTIL(&here, &there, here.replied.count == 1);
    CHECK(here.replied.slot == THERE && here.replied.life == 8);
    CHECK(here.replied.type == MESSAGE_CLAIMED && here.received.count == 0);
    CHECK(!answer_claim(&there, 0, 9) && !answer_claim(&there, route + 1, 9));
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, "") == ERR_NONE);
    UNTIL(&here, &there, !answer_claim(&there, route, 9)); /* it is gone */
    set_peer(&here, THERE, &there); /* another one does not get what was meant for it */
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    claim(&here, THERE, 10);
    UNTIL(&here, &there, there.received.count == 2);
    CHECK(there.route != route && !answer_claim(&there, route, 9));
    CHECK(here.replied.life != 10 && answer_claim(&there, there.route, 11));
    UNTIL(&here, &there, here.replied.life == 11);
    close_both(&here, &there);
}

TEST(an_end_is_told_and_what_is_said_meanwhile_is_dropped)
{
    struct side here = {0}, there = {0};
    char endpoint[PEER_LINK_ENDPOINT_MAX];
    open_both(&here, &there);
    peer_link_endpoint(&there.link, endpoint);
    peer_link_close(&there.link);
    UNTIL(&here, &here, here.downs == 1);
    CHECK(here.down_slot == THERE && !peer_link_is_up(&here.link, THERE));
    claim(&here, THERE, 1);
    CHECK(here.link.dropped == 1 && here.link.sent == 0);
    open_side(&there, endpoint);
    set_peer(&there, HERE, &here);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    claim(&here, THERE, 2);
    UNTIL(&here, &there, there.received.count == 1);
    CHECK(there.received.life == 2 && here.downs == 1);
    close_both(&here, &there);
}

/* ---- who is believed, and who is let in ------------------------------------------------------ */

/* Its connection still stands; it does not help. */
TEST(a_key_that_left_the_list_is_not_believed)
{
    struct side here = {0}, there = {0}, other = {0};
    open_both(&here, &there);
    claim(&here, THERE, 1);
    UNTIL(&here, &there, there.received.count == 1);
    make_keys(&other.keys);
    CHECK(peer_link_set(&there.link, HERE, other.keys.public_key, "") == ERR_NONE);
    CHECK(!peer_link_is_up(&there.link, HERE));
    claim(&here, THERE, 2);
    UNTIL(&here, &there, there.link.refused == 1);
    CHECK(there.received.count == 1 && here.link.sent == 2);
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, "") == ERR_NONE);
    set_peer(&here, THERE, &there); /* and it does not come in again */
    UNTIL(&here, &there, there.link.zap.refused >= 3);
    CHECK(!peer_link_is_up(&here.link, THERE));
    CHECK(peer_link_set(&there.link, HERE + 1, here.keys.public_key, "") == ERR_NONE);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    claim(&here, THERE, 3);
    UNTIL(&here, &there, there.received.count == 2);
    CHECK(there.received.slot == HERE + 1 && there.received.life == 3);
    close_both(&here, &there);
}

/* What is said on the standard error meanwhile; gives where it went before. */
static int begin_log(int *log)
{
    char name[] = "/tmp/peerlink-log-XXXXXX";
    int before = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    *log = mkstemp(name);
    CHECK(*log >= 0 && before >= 0 && unlink(name) == 0);
    CHECK(dup2(*log, STDERR_FILENO) >= 0);
    return before;
}

static uint32_t end_log(int log, int before, const char *event)
{
    static char text[MiB(1)];
    ssize_t size = pread(log, text, sizeof text - 1, 0);
    uint32_t count = 0;
    CHECK(dup2(before, STDERR_FILENO) >= 0 && size >= 0);
    close(before);
    close(log);
    text[size] = '\0';
    for (const char *at = text; (at = strstr(at, event)) != NULL; at++)
        count++;
    return count;
}

TEST(a_stranger_is_not_let_in_and_does_not_fill_the_log)
{
    struct side here = {0}, there = {0}, unknown = {0};
    int log, before;
    open_both(&here, &there);
    make_keys(&unknown.keys);
    open_side(&unknown, "tcp://127.0.0.1:*");
    before = begin_log(&log);
    for (uint32_t slot = 0; slot < PEER_LINK_PEERS_MAX; slot++) /* so that it goes faster */
        set_peer(&unknown, slot, &there);
    for (uint32_t count = 0; count <= 205; count++) /* so long that `here` must keep answering */
        UNTIL(&unknown, &there, (loop_turn(&here.loop, 0), there.link.zap.refused > count));
    uint32_t lines = end_log(log, before, "connection_refused");
    CHECK(lines == (there.link.zap.refused + 99) / 100);
    for (uint32_t slot = 0; slot < PEER_LINK_PEERS_MAX; slot++)
        CHECK(!peer_link_is_up(&unknown.link, slot));
    CHECK(there.received.count == 0 && unknown.downs == 0);
    claim(&here, THERE, 1); /* nobody else is disturbed */
    UNTIL(&here, &there, there.received.count == 1);
    CHECK(here.downs == 0 && there.downs == 0);
    peer_link_close(&unknown.link);
    close_both(&here, &there);
}

/* Who took the address of a peer is not it. */
TEST(a_peer_with_another_key_at_its_address_is_not_believed)
{
    struct side here = {0}, there = {0}, meant = {0};
    char endpoint[PEER_LINK_ENDPOINT_MAX];
    int log, before;
    make_keys(&here.keys);
    make_keys(&there.keys);
    make_keys(&meant.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    open_side(&there, "tcp://127.0.0.1:*");
    CHECK(peer_link_set(&there.link, HERE, here.keys.public_key, "") == ERR_NONE);
    peer_link_endpoint(&there.link, endpoint);
    CHECK(peer_link_set(&here.link, THERE, meant.keys.public_key, endpoint) == ERR_NONE);
    before = begin_log(&log);
    UNTIL(&here, &there, here.link.peers[THERE].dialer.unproven >= 7);
    CHECK(!peer_link_is_up(&here.link, THERE));
    CHECK(end_log(log, before, "does not have the key that is listed") ==
          1); /* at the fourth time */
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, endpoint) == ERR_NONE);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    close_both(&here, &there);
}

/* And who is not in its list learns that. */
TEST(a_key_that_is_not_listed_is_told_so)
{
    struct side here = {0}, there = {0};
    int log, before;
    make_keys(&here.keys);
    make_keys(&there.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    open_side(&there, "tcp://127.0.0.1:*");
    before = begin_log(&log);
    set_peer(&here, THERE, &there);
    UNTIL(&here, &there, here.link.peers[THERE].dialer.unproven >= 5);
    CHECK(end_log(log, before, "address does not list our key") == 1);
    set_peer(&there, HERE, &here);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    CHECK(here.link.peers[THERE].dialer.unproven == 0); /* the same connection: it counts anew */
    close_both(&here, &there);
}

/* ---- batches, pings and names ---------------------------------------------------------------- */

static void agree_on_batches(struct side *here, struct side *there)
{
    claim(here, THERE, 1);
    UNTIL(here, there, here->link.peers[THERE].queue.batches);
}

TEST(batches_begin_when_the_peer_has_shown_that_it_knows_them)
{
    struct side here = {0}, there = {0};
    open_both(&here, &there);
    CHECK(!here.link.peers[THERE].queue.batches);
    agree_on_batches(&here, &there);
    for (uint32_t life = 2; life <= 100; life++)
        claim(&here, THERE, life);
    CHECK(here.link.peers[THERE].queue.pending.size > 100);
    UNTIL(&here, &there, there.received.count == 100);
    CHECK(there.received.life == 100 && there.link.refused == 0 && here.link.refused == 0);
    close_both(&here, &there);
}

/* Its I/O thread and its kernel still work. Only its loop does not turn. */
TEST(a_frozen_peer_is_given_up_and_connected_again)
{
    struct side here = {0}, there = {0};
    open_both(&here, &there);
    agree_on_batches(&here, &there);
    UNTIL(&here, &here, here.downs == 1);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    close_both(&here, &there);
}

static int connect_to_side(const struct side *side)
{
    char endpoint[PEER_LINK_ENDPOINT_MAX];
    struct address address;
    CHECK(address_parse(peer_link_endpoint(&side->link, endpoint), false, &address) == ERR_NONE);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(fd >= 0 && connect(fd, (struct sockaddr *)&address.at, address.size) == 0);
    return fd;
}

static void relay(int from, int to)
{
    uint8_t bytes[4096];
    ssize_t size = recv(from, bytes, sizeof bytes, MSG_DONTWAIT);
    CHECK(size <= 0 || send(to, bytes, (size_t)size, MSG_NOSIGNAL) == size);
}

/* On a slow network a ping waits behind megabytes of entries. Here a relay holds it back. */
TEST(a_peer_is_not_given_up_while_our_pings_are_delayed)
{
    struct side here = {0}, there = {0};
    const struct peer_link_peer *peer = &here.link.peers[THERE];
    char endpoint[64];
    uint16_t port;
    int listener = open_nonsense(&port), near;
    open_both(&here, &there);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", port);
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, endpoint) == ERR_NONE);
    UNTIL(&here, &there, (near = accept(listener, NULL, NULL)) >= 0);
    int far = connect_to_side(&there);
    UNTIL(&here, &there, (relay(near, far), relay(far, near), peer_link_is_up(&here.link, THERE)));
    claim(&here, THERE, 1);
    UNTIL(&here, &there, (relay(near, far), relay(far, near), peer->queue.batches));
    uint64_t beyond_silence_ms = peer->heard_ms + 4000;
    UNTIL(&here, &there, (relay(far, near), here.downs > 0 || peer->heard_ms > beyond_silence_ms));
    CHECK(here.downs == 0);
    close(near);
    close(far);
    close(listener);
    close_both(&here, &there);
}

/* The handshake times out, because the ZAP handler does not answer. */
TEST(a_frozen_peer_is_not_said_to_have_a_wrong_key)
{
    struct side here = {0}, there = {0};
    const struct dialer *dialer = &here.link.peers[THERE].dialer;
    make_keys(&here.keys);
    make_keys(&there.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    open_side(&there, "tcp://127.0.0.1:*");
    set_peer(&here, THERE, &there);
    UNTIL(&here, &here, dialer->attempts == 1);
    UNTIL(&here, &here, dialer->attempts == 2);
    CHECK(dialer->unproven == 0);
    close_both(&here, &there);
}

static bool is_closed(int fd)
{
    uint8_t bytes[256];
    ssize_t size = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT);
    return size == 0 || (size < 0 && errno != EAGAIN);
}

TEST(silent_connections_make_room_for_a_peer)
{
    struct side here = {0}, there = {0};
    int fds[HANDSHAKES_MAX + 1];
    make_keys(&here.keys);
    make_keys(&there.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    open_side(&there, "tcp://127.0.0.1:*");
    for (uint32_t i = 0; i < COUNT_OF(fds); i++) {
        fds[i] = connect_to_side(&there);
        UNTIL(&there, &there, there.link.watch.accepted > i);
    }
    UNTIL(&there, &there, is_closed(fds[0]));
    CHECK(there.link.handshakes.count == HANDSHAKES_MAX);
    set_peer(&here, THERE, &there);
    set_peer(&there, HERE, &here);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    CHECK(!is_closed(fds[HANDSHAKES_MAX]));
    for (uint32_t i = 0; i < COUNT_OF(fds); i++)
        close(fds[i]);
    close_both(&here, &there);
}

/* libzmq stops when 2000 events of a monitor are unread, and the link could then not be closed. */
TEST(many_connections_do_not_block_a_server_that_is_busy)
{
    struct side here = {0};
    make_keys(&here.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    for (uint32_t i = 0; i < 2100; i++) {
        int fd = connect_to_side(&here);
        CHECK(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 20000) == 1);
        close(fd);
    }
    peer_link_close(&here.link);
}

TEST(a_name_is_resolved)
{
    struct side here = {0}, there = {0};
    char endpoint[PEER_LINK_ENDPOINT_MAX], named[PEER_LINK_ENDPOINT_MAX];
    needs_localhost();
    open_both(&here, &there);
    snprintf(named, sizeof named, "tcp://localhost%s",
             strrchr(peer_link_endpoint(&there.link, endpoint), ':'));
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, named) == ERR_NONE);
    CHECK(!peer_link_is_up(&here.link, THERE));
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    close_both(&here, &there);
}

/* The resolver rejects a name with an empty label without asking a name server. */
TEST(a_failed_lookup_is_logged_once)
{
    struct side here = {0}, there = {0};
    int log;
    open_both(&here, &there);
    const struct dialer *dialer = &here.link.peers[THERE].dialer;
    int before = begin_log(&log);
    CHECK(peer_link_set(&here.link, THERE, there.keys.public_key, "tcp://a..b:7602") == ERR_NONE);
    uint32_t first_pause_ms = dialer->retry_ms;
    UNTIL(&here, &there, dialer->retry_ms >= 8 * first_pause_ms); /* three attempts */
    CHECK(end_log(log, before,
                  "event=lookup_failed endpoint=tcp://a..b:7602 reason=\"unknown host") == 1);
    close_both(&here, &there);
}

TEST(a_peer_that_connects_ends_our_pause_between_attempts)
{
    enum { HOUR_MS = 3600000 };
    struct side here = {0}, there = {0};
    make_keys(&here.keys);
    make_keys(&there.keys);
    open_side(&here, "tcp://127.0.0.1:*");
    open_side(&there, "tcp://127.0.0.1:*");
    set_peer(&here, THERE, &there);
    loop_move_timer(&here.loop, here.link.peers[THERE].dialer.timer, HOUR_MS);
    set_peer(&there, HERE, &here);
    UNTIL(&here, &there, peer_link_is_up(&here.link, THERE));
    close_both(&here, &there);
}

TEST_MAIN()
