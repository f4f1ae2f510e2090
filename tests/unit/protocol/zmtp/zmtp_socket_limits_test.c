/* zmtp_socket_limits_test.c - what bad ends cost a port: descriptors, processor, memory, lines in
 * the log. */
#include "tests/kit/raw_socket_kit.h"

#include <sys/epoll.h>
#include <sys/resource.h>

enum { CALLERS = 20 };

/* ---- bare sockets ---------------------------------------------------------------------------- */

/* Greeting, READY, and at once a message. */
static void bare_begin(int fd)
{
    static const uint8_t greeting[64] = {0xff, [9] = 0x7f, 3, 1, 'N', 'U', 'L', 'L'};
    static const char rest[] = "\x04\x1c\5READY\x0bSocket-Type\0\0\0\6DEALER\0\5hello";
    uint8_t all[sizeof greeting + sizeof rest - 1];
    memcpy(all, greeting, sizeof greeting);
    memcpy(all + sizeof greeting, rest, sizeof rest - 1);
    CHECK(write(fd, all, sizeof all) == sizeof all);
}

TEST(a_group_bounds_what_its_connections_do_not_read)
{
    struct party party = party_new();
    struct conn_group group = {.unsent_max = MiB(1)};
    party.handlers.waiting_max = MiB(16);
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    int fd = bare_call(&party);
    bare_begin(fd);
    UNTIL(party.ups == 1);
    struct conn *conn = conn_find(&party.socket, party.last);
    conn_set_group(conn, &group);
    for (int turns = 0; turns < 4000 && conn_check_writable(conn) == ERR_NONE; turns++) {
        say_number(conn, 5);
        zmtp_socket_flush(&party.socket);
    }
    CHECK(group.count == 1 && group.unsent >= MiB(1) && group.unsent < MiB(2));
    close(fd);
    UNTIL(group.count == 0);
    CHECK(group.unsent == 0);
    party_close(&party);
}

TEST(a_group_bounds_the_incomplete_messages_of_its_connections)
{
    static const uint8_t part[20000] = {2, [7] = 0x80}; /* of a frame of 32768 bytes */
    struct party party = party_new();
    struct conn_group group = {.incomplete_max = 30000};
    int fds[2];
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    for (uint32_t i = 0; i < 2; i++) {
        bare_begin(fds[i] = bare_call(&party));
        UNTIL(party.ups == i + 1);
        conn_set_group(conn_find(&party.socket, party.last), &group);
        CHECK(write(fds[i], part, sizeof part) == sizeof part);
        UNTIL(group.incomplete == sizeof part && group.closed == i);
    }
    CHECK(group.count == 1 && conn_find(&party.socket, party.last) == NULL);
    for (uint32_t i = 0; i < 2; i++)
        close(fds[i]);
    UNTIL(group.count == 0);
    CHECK(group.incomplete == 0);
    party_close(&party);
}

/* Each may keep so much waiting, but not all of them at once; who reads is not their victim. */
TEST(many_who_do_not_read_share_one_bound)
{
    struct party party = party_new();
    struct conn *conns[3];
    int fds[3];
    party.handlers.waiting_max = MiB(16);
    party.handlers.unsent_max = MiB(20);
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    for (uint32_t i = 0; i < 3; i++) {
        bare_begin(fds[i] = bare_call(&party));
        UNTIL(party.ups == i + 1);
        conns[i] = conn_find(&party.socket, party.last);
    }
    for (uint32_t i = 0; i < 2; i++)
        for (int turns = 0; turns < 4000 && conn_check_writable(conns[i]) == ERR_NONE; turns++) {
            say_number(conns[i], 5);
            zmtp_socket_flush(&party.socket);
        }
    CHECK(party.socket.unsent > MiB(20) && party.socket.unsent < MiB(22));
    CHECK(zmtp_waiting(&conns[1]->zmtp).size < MiB(8)); /* it could have had as much as the first */
    CHECK(conn_check_writable(conns[2]) == ERR_NONE);
    for (uint32_t i = 0; i < 3; i++)
        close(fds[i]);
    UNTIL(party.socket.unsent == 0);
    party_close(&party);
}

/* ---- the log --------------------------------------------------------------------------------- */

static int log_fd, true_stderr;

static void begin_log(void)
{
    char name[] = "/tmp/port-log-XXXXXX";
    log_fd = mkstemp(name);
    true_stderr = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    CHECK(log_fd >= 0 && true_stderr >= 0 && unlink(name) == 0);
    CHECK(dup2(log_fd, STDERR_FILENO) >= 0);
}

/* How many lines tell of the event so far. */
static uint32_t count_logged(const char *event)
{
    static char text[MiB(1)];
    ssize_t size = pread(log_fd, text, sizeof text - 1, 0);
    uint32_t count = 0;
    CHECK(size >= 0);
    text[size] = '\0';
    for (const char *at = text; (at = strstr(at, event)) != NULL; at++)
        count++;
    return count;
}

static void end_log(void)
{
    CHECK(dup2(true_stderr, STDERR_FILENO) >= 0);
    close(true_stderr);
    close(log_fd);
}

/* ---- descriptors ----------------------------------------------------------------------------- */

/* So many more may be opened, and no more. */
static void leave_descriptors(struct rlimit *before, uint32_t more)
{
    int next = fcntl(0, F_DUPFD_CLOEXEC, 0);
    CHECK(next >= 0 && close(next) == 0);
    CHECK(getrlimit(RLIMIT_NOFILE, before) == 0);
    struct rlimit limit = {(rlim_t)next + more, before->rlim_max};
    CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
}

/* Ticks come often meanwhile: neither they nor those who wait at the door keep it busy. */
TEST(without_descriptors_it_neither_spins_nor_complains)
{
    struct party listener = party_new(), caller = party_new();
    struct rlimit before;
    int fds[CALLERS];
    uint32_t turns = 0;
    listener.handlers.heartbeat_ms = 20;
    party_open(&listener, false);
    party_listen(&listener, "tcp://127.0.0.1:*");
    party_open(&caller, false);
    party_call(&caller, listener.endpoint, &listener);
    UNTIL(caller.conn.up && listener.ups == 1);
    begin_log();
    for (uint32_t i = 0; i < CALLERS; i++)
        bare_begin(fds[i] = bare_call(&listener));
    leave_descriptors(&before, 3);
    UNTIL(listener.messages == 3 && count_logged("accept_failed") > 0);
    uint64_t until_ms = clock_now_ms() + 700;
    for (; clock_now_ms() < until_ms; turns++) {
        loop_turn(&listener.loop, 100);
        loop_turn(&caller.loop, 0);
    }
    uint32_t lines = count_logged("accept_failed");
    CHECK(setrlimit(RLIMIT_NOFILE, &before) == 0);
    CHECK(turns < 700);
    CHECK(lines == 1);
    CHECK(listener.messages == 3 && caller.conn.up);
    UNTIL(listener.messages == CALLERS);
    end_log();
    for (uint32_t i = 0; i < CALLERS; i++)
        close(fds[i]);
    party_close(&caller);
    party_close(&listener);
}

/* Who calls finds none either, and tries again. */
TEST(without_descriptors_a_call_is_tried_again)
{
    struct party listener = party_new(), caller = party_new();
    struct rlimit before;
    party_open(&listener, false);
    party_listen(&listener, "tcp://127.0.0.1:*");
    party_open(&caller, false);
    party_call(&caller, listener.endpoint, &listener);
    leave_descriptors(&before, 0);
    UNTIL(caller.conn.tries >= 3);
    CHECK(setrlimit(RLIMIT_NOFILE, &before) == 0);
    CHECK(!caller.conn.up);
    UNTIL(caller.conn.up);
    party_close(&caller);
    party_close(&listener);
}

/* ---- time ------------------------------------------------------------------------------------ */

/* This process stood still, and the other end had nothing to say: it was never asked. */
TEST(a_pause_of_ours_is_no_silence_of_theirs)
{
    struct party listener = party_new(), caller = party_new();
    listener.handlers.heartbeat_ms = 50;
    listener.handlers.silence_ms = 300;
    caller.handlers.heartbeat_ms = caller.handlers.silence_ms = 60000;
    party_open(&listener, true);
    party_listen(&listener, "tcp://127.0.0.1:*");
    party_open(&caller, true);
    party_call(&caller, listener.endpoint, &listener);
    UNTIL(caller.conn.up && listener.ups == 1);
    uint64_t id = listener.last, until_ms = clock_now_ms() + 500;
    while (clock_now_ms() < until_ms) /* the pause itself: longer than silence_ms */
        usleep(20000);
    until_ms += 500;
    UNTIL(clock_now_ms() >= until_ms || conn_find(&listener.socket, id) == NULL);
    CHECK(conn_find(&listener.socket, id) != NULL && caller.downs == 0);
    caller.away = true; /* and yet its own silence is seen */
    UNTIL(conn_find(&listener.socket, id) == NULL);
    party_close(&caller);
    party_close(&listener);
}

/* Many connections, each of which wants to be asked at another moment. */
TEST(heartbeats_of_many_fall_together)
{
    enum { COUNT = 40 };
    struct party listener = party_new();
    int fds[COUNT];
    uint32_t turns = 0;
    listener.handlers.heartbeat_ms = 400;
    listener.handlers.silence_ms = 60000;
    party_open(&listener, false);
    party_listen(&listener, "tcp://127.0.0.1:*");
    for (uint32_t i = 0; i < COUNT; i++) {
        uint64_t until_ms = clock_now_ms() + 10;
        bare_begin(fds[i] = bare_call(&listener));
        UNTIL(listener.ups == i + 1 && clock_now_ms() >= until_ms);
    }
    for (uint64_t until_ms = clock_now_ms() + 800; clock_now_ms() < until_ms; turns++)
        loop_turn(&listener.loop, 1000);
    CHECK(turns < COUNT);
    for (uint32_t i = 0; i < COUNT; i++)
        close(fds[i]);
    party_close(&listener);
}

/* ---- who does not read ----------------------------------------------------------------------- */

/* It says a little now and then, and reads nothing: our asking would pile up for ever. */
TEST(who_does_not_read_is_not_asked_either)
{
    struct party party = party_new();
    party.handlers.heartbeat_ms = 5;
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    int fd = bare_call(&party);
    bare_begin(fd);
    UNTIL(party.ups == 1);
    struct conn *conn = conn_find(&party.socket, party.last);
    for (uint32_t full = 0; full < 20; turn_all()) {
        full = conn_check_writable(conn) == ERR_BUSY ? full + 1 : 0;
        if (full == 0)
            say_number(conn, 5);
    }
    size_t waiting = zmtp_waiting(&conn->zmtp).size;
    CHECK(write(fd, "\0\xff", 2) == 2);
    for (uint32_t said = 0; said < 40; said++) {
        uint64_t until_ms = clock_now_ms() + 12;
        CHECK(send(fd, "x", 1, MSG_NOSIGNAL) == 1);
        UNTIL(clock_now_ms() >= until_ms);
    }
    CHECK(conn_find(&party.socket, party.last) == conn);
    CHECK(zmtp_waiting(&conn->zmtp).size <= waiting);
    close(fd);
    party_close(&party);
}

/* Whoever reads lives, though what it takes now is older than our question. */
TEST(who_reads_slowly_is_not_silent)
{
    struct party party = party_new();
    static uint8_t taken[KiB(256)];
    party.handlers.waiting_max = MiB(24);
    party.handlers.heartbeat_ms = 50;
    party.handlers.silence_ms = 400;
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    int fd = bare_call(&party);
    bare_begin(fd);
    UNTIL(party.ups == 1);
    struct conn *conn = conn_find(&party.socket, party.last);
    uint64_t began_ms = clock_now_ms(), taken_ms = 0;
    while (conn_check_writable(conn) == ERR_NONE)
        say_number(conn, 5);
    for (uint64_t until = began_ms + DEADLINE_MS; zmtp_waiting(&conn->zmtp).size > 0;) {
        CHECK(clock_now_ms() < until);
        turn_all();
        CHECK(conn_find(&party.socket, party.last) == conn);
        if (clock_now_ms() >= taken_ms + 15) {
            taken_ms = clock_now_ms();
            CHECK(recv(fd, taken, sizeof taken, 0) > 0);
        }
    }
    CHECK(clock_now_ms() > began_ms + 2 * party.handlers.silence_ms);
    UNTIL(conn_find(&party.socket, party.last) == NULL); /* who stops to read, is */
    close(fd);
    party_close(&party);
}

/* ---- the log --------------------------------------------------------------------------------- */

TEST(strangers_do_not_fill_the_log)
{
    struct party party = party_new();
    int fds[CALLERS];
    party.handlers.handshake_ms = 100;
    party.handlers.heartbeat_ms = 50;
    party.handlers.silence_ms = 200;
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    begin_log();
    for (uint32_t i = 0; i < CALLERS; i++)
        close(bare_call(&party)); /* those that only leave cause no warning */
    for (uint32_t i = 0; i < CALLERS; i++) {
        int fd = bare_call(&party);
        CHECK(send(fd, "GET /", 5, 0) == 5);
        close(fd);
    }
    for (uint32_t i = 0; i < CALLERS; i++)
        bare_begin(fds[i] = bare_call(&party));
    UNTIL(party.ups == CALLERS && party.socket.unfinished == CALLERS);
    UNTIL(count_logged("strangers_refused") == 1);
    for (uint32_t i = 0; i < CALLERS; i++) {
        UNTIL(recv(fds[i], &(char[4096]){0}, 4096, 0) == 0);
        close(fds[i]);
    }
    CHECK(count_logged(" warn ") == 1 && count_logged("event=") < 16);
    end_log();
    party_close(&party);
}

/* A guest in another's process: its owner is told, and says what it likes. */
TEST(who_calls_says_nothing_in_the_log)
{
    struct party listener = party_new(), caller = party_new();
    caller.handlers.heartbeat_ms = 50;
    caller.handlers.silence_ms = 200;
    party_open(&listener, false);
    party_listen(&listener, "tcp://127.0.0.1:*");
    party_open(&caller, false);
    begin_log();
    party_call(&caller, listener.endpoint, &listener);
    UNTIL(caller.ups == 1 && listener.ups == 1);
    listener.away = true;
    UNTIL(caller.downs == 1);
    listener.away = false;
    UNTIL(caller.ups == 2);
    party_close(&listener);
    UNTIL(caller.downs == 2 && caller.conn.tries >= 4);
    CHECK(count_logged("event=") == 0);
    end_log();
    party_close(&caller);
}

/* ---- oneself --------------------------------------------------------------------------------- */

/* As the kernel may do with one who calls a number that nobody has. */
static void connect_to_itself(struct party *party)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(bind(fd, (struct sockaddr *)&at, size) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&at, &size) == 0);
    CHECK(connect(fd, (struct sockaddr *)&at, size) == 0);
    CHECK(dup3(fd, party->conn.fd, O_CLOEXEC) >= 0 && close(fd) == 0);
    struct epoll_event event = {.events = EPOLLOUT, .data.u64 = party->conn.id};
    CHECK(epoll_ctl(party->socket.epoll, EPOLL_CTL_ADD, party->conn.fd, &event) == 0);
}

TEST(who_reached_itself_tries_again)
{
    struct party caller = party_new(), listener = party_new();
    party_open(&listener, false);
    party_listen(&listener, "tcp://127.0.0.1:*");
    party_open(&caller, false);
    party_call(&caller, listener.endpoint, &listener);
    UNTIL(caller.conn.state == CONN_CONNECTING);
    connect_to_itself(&caller);
    UNTIL(caller.ups == 1);
    CHECK(caller.conn.tries == 2);
    UNTIL(listener.ups == 1);
    party_close(&caller);
    party_close(&listener);
}

/* ---- hanging up in `up` ---------------------------------------------------------------------- */

static void hang_up_at_once(struct party *party, struct conn *conn)
{
    conn_close(conn);
}

static void call_anew(struct party *party, struct conn *conn)
{
    char endpoint[ADDRESS_TEXT_MAX];
    memcpy(endpoint, conn->endpoint, sizeof endpoint);
    conn_close(conn);
    if (party->ups < 3)
        CHECK(conn_connect(&party->socket, conn, endpoint, NULL) == ERR_NONE);
}

/* A message has come right behind the handshake: it is gone with the connection. */
TEST(who_is_told_that_one_came_may_hang_up)
{
    struct party party = party_new();
    party.rise = hang_up_at_once;
    party_open(&party, false);
    party_listen(&party, "tcp://127.0.0.1:*");
    int first = bare_call(&party), second = bare_call(&party);
    bare_begin(first);
    bare_begin(second);
    UNTIL(party.ups == 2);
    CHECK(party.messages == 0 && conn_find(&party.socket, party.last) == NULL);
    close(first);
    close(second);
    party_close(&party);
}

TEST(who_is_told_that_a_call_was_taken_may_call_anew)
{
    struct party caller = party_new();
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    char endpoint[ADDRESS_TEXT_MAX];
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    CHECK(bind(listener, (struct sockaddr *)&at, size) == 0 && listen(listener, 8) == 0);
    CHECK(getsockname(listener, (struct sockaddr *)&at, &size) == 0);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", ntohs(at.sin_port));
    caller.rise = call_anew;
    party_open(&caller, false);
    party_call(&caller, endpoint, &caller);
    for (uint32_t life = 1; life <= 3; life++) {
        int fd = -1;
        UNTIL((fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0);
        bare_begin(fd);
        UNTIL(caller.ups == life);
        close(fd);
    }
    CHECK(caller.conn.socket == NULL && caller.messages == 0 && caller.downs == 0);
    close(listener);
    party_close(&caller);
}

TEST_MAIN_FIXTURE(forget_parties, NULL)
