/* load.c - keeps N requests under way over K connections, and measures. One JSON line at the end.
 *
 *   load SYSTEM HOST:PORT OUTSTANDING CONNECTIONS BYTES SECONDS WARM_SECONDS MODE KEYS
 *
 * MODE is one of:
 *   append     writes new keys, in ascending order
 *   fill       writes each of KEYS keys once, in ascending order, and ends early when that is done
 *   preload    the same with 128 keys in each request, the most that etcd accepts by default
 *   overwrite  writes random ones of those keys
 *   get        reads random ones of them, linearizably
 *   local-get  the same from what the asked server has
 *   read-all   reads all of them, as the start of a watch does
 *   watch      one connection writes KEYS new keys a second, and all others watch; the times are
 *              those from an acknowledgement until a watcher has the write */
#include "tests/bench/rivals/load.h"

#include "cmd/changeagent/bench/histogram.h"
#include "common/clock.h"
#include "common/worker.h"
#include "tests/bench/rivals/delivery.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CONNS_MAX = 1024, OUTSTANDING_MAX = 65536, READ_SIZE = 256 << 10, WAIT_MS = 100 };

enum { VALUE_SHIFTS = 4096, PRELOAD_KEYS = 128 };

enum mode {
    MODE_APPEND,
    MODE_FILL,
    MODE_PRELOAD,
    MODE_OVERWRITE,
    MODE_GET,
    MODE_LOCAL_GET,
    MODE_READ_ALL,
    MODE_WATCH
};

static struct {
    const struct protocol *protocol;
    enum mode mode;
    uint64_t keys, next_key;
    struct conn conns[CONNS_MAX];
    uint32_t conn_count, outstanding;
    uint64_t *started_us; /* by slot */
    uint32_t *idle, idle_count;
    uint64_t acked, errors;
    bool measuring;
    struct histogram times;
    struct delivery delivery;
    uint32_t watching;
} load;

static void die(const char *what)
{
    fprintf(stderr, "load: %s: %s\n", what, strerror(errno));
    exit(1);
}

struct span load_key(uint64_t number)
{
    static char key[32];
    return SPAN(key, (size_t)snprintf(key, sizeof key, "k%020llu", (unsigned long long)number));
}

struct span load_next_key(void)
{
    bool is_new = load.mode <= MODE_PRELOAD || load.mode == MODE_WATCH;
    return load_key(is_new ? load.next_key++ : (uint64_t)random() % load.keys);
}

static bool is_filled(void)
{
    return (load.mode == MODE_FILL || load.mode == MODE_PRELOAD) && load.next_key >= load.keys;
}

void load_acked(uint32_t slot, bool ok)
{
    if (slot >= load.outstanding || load.started_us[slot] == 0)
        return;
    load.acked += load.measuring && ok;
    if (load.mode == MODE_WATCH)
        delivery_add_write(&load.delivery, clock_now_us());
    else if (load.measuring && ok)
        histogram_add(&load.times, clock_now_us() - load.started_us[slot]);
    load.errors += !ok;
    load.started_us[slot] = 0;
    load.idle[load.idle_count++] = slot;
}

void load_watched(struct conn *conn, uint64_t id)
{
    if (conn->start_id == 0) {
        conn->start_id = id;
        load.watching++;
    }
    delivery_add_event(&load.delivery, &conn->watched, id - conn->start_id, clock_now_us());
}

/* ---- one connection ---------------------------------------------------------------------------
 */

static void connect_to(struct conn *conn, const char *host, uint16_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    int one = 1;
    if (inet_pton(AF_INET, host, &address.sin_addr) != 1)
        die("HOST must be an IPv4 address");
    conn->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (conn->fd < 0 || connect(conn->fd, (struct sockaddr *)&address, sizeof address) != 0)
        die("connect");
    setsockopt(conn->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
}

static bool send_some(struct conn *conn)
{
    while (conn->sent < conn->out.size) {
        ssize_t size = send(conn->fd, conn->out.data + conn->sent, conn->out.size - conn->sent,
                            MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size < 0)
            return errno == EAGAIN;
        conn->sent += (size_t)size;
    }
    bytes_clear(&conn->out);
    conn->sent = 0;
    return true;
}

static bool read_some(struct conn *conn, int flags)
{
    uint8_t *at = bytes_reserve(&conn->in, READ_SIZE);
    ssize_t size = recv(conn->fd, at, READ_SIZE, flags);
    if (size > 0)
        conn->in.size += (size_t)size;
    return size > 0 || (size < 0 && errno == EAGAIN);
}

bool load_more(struct conn *conn)
{
    return read_some(conn, 0);
}

void load_taken(struct conn *conn, size_t size)
{
    memmove(conn->in.data, conn->in.data + size, conn->in.size - size);
    conn->in.size -= size;
}

bool load_say(struct conn *conn)
{
    while (conn->out.size > 0)
        if (!send_some(conn))
            return false;
    return true;
}

bool load_expect(struct conn *conn, const char *text)
{
    while (memmem(conn->in.data, conn->in.size, text, strlen(text)) == NULL)
        if (!read_some(conn, 0))
            return false;
    bytes_clear(&conn->in);
    return true;
}

/* ---- the loop ---------------------------------------------------------------------------------
 */

/* Values differ, because a database may skip pages that an overwrite leaves unchanged. VALUE_SHIFTS
 * more bytes follow the payload. */
static struct span next_value(struct span payload)
{
    return SPAN(payload.data + random() % VALUE_SHIFTS, payload.size);
}

/* Each idle slot belongs to one connection: the load is spread evenly. */
static void write_all(int epoll, struct span payload)
{
    uint64_t now_us = clock_now_us();
    while (load.idle_count > 0 && !is_filled()) {
        uint32_t slot = load.idle[--load.idle_count];
        load.started_us[slot] = now_us;
        struct conn *conn = &load.conns[slot % load.conn_count];
        if (load.mode == MODE_READ_ALL)
            load.protocol->read_all(conn, slot, load.keys);
        else if (load.mode >= MODE_GET)
            load.protocol->read(conn, slot, load.mode == MODE_GET);
        else if (load.mode == MODE_PRELOAD)
            load.protocol->write_batch(conn, slot, next_value(payload), PRELOAD_KEYS);
        else
            load.protocol->write(conn, slot, next_value(payload));
    }
    for (uint32_t i = 0; i < load.conn_count; i++) {
        struct conn *conn = &load.conns[i];
        load.protocol->flush(conn);
        if (!send_some(conn))
            die("send");
        bool is_blocked = conn->out.size > 0;
        struct epoll_event event = {EPOLLIN | (is_blocked ? EPOLLOUT : 0), {.ptr = conn}};
        if (is_blocked != conn->is_blocked &&
            epoll_ctl(epoll, EPOLL_CTL_MOD, conn->fd, &event) != 0)
            die("epoll_ctl");
        conn->is_blocked = is_blocked;
    }
}

static void send_now(struct conn *conn)
{
    load.protocol->flush(conn);
    if (!load_say(conn))
        die("send");
}

/* With watchers it takes few at a time, so that writes leave on schedule. */
static void receive(int epoll, int wait_ms)
{
    struct epoll_event events[64];
    int count = epoll_wait(epoll, events, COUNT_OF(events), wait_ms);
    for (int i = 0; i < count; i++) {
        struct conn *conn = events[i].data.ptr;
        if (!read_some(conn, MSG_DONTWAIT))
            die("the server hung up");
        load_taken(conn, load.protocol->input(conn));
        if (load.mode == MODE_WATCH)
            send_now(conn);
    }
}

/* The writer's connection is read in every round, or its acknowledgements would seem late. */
static void write_on_schedule(int epoll, uint64_t until_us, struct span payload)
{
    struct conn *writer = &load.conns[0];
    for (uint64_t due_us = clock_now_us(); clock_now_us() < until_us; receive(epoll, 1)) {
        if (!read_some(writer, MSG_DONTWAIT))
            die("the server hung up");
        load_taken(writer, load.protocol->input(writer));
        for (; due_us <= clock_now_us() && load.idle_count > 0; due_us += 1000000 / load.keys) {
            uint32_t slot = load.idle[--load.idle_count];
            load.started_us[slot] = due_us;
            delivery_start_write(&load.delivery, due_us);
            load.protocol->write(writer, slot, next_value(payload));
        }
        send_now(writer);
    }
}

static void run_for(int epoll, double seconds, struct span payload)
{
    uint64_t until_us = clock_now_us() + (uint64_t)(seconds * 1e6);
    if (load.mode == MODE_WATCH)
        write_on_schedule(epoll, until_us, payload);
    while (clock_now_us() < until_us && !(is_filled() && load.idle_count == load.outstanding)) {
        write_all(epoll, payload);
        receive(epoll, WAIT_MS);
    }
}

static void begin_watches(int epoll)
{
    load.delivery.times = &load.times;
    load.delivery.first_measured = UINT64_MAX;
    for (uint32_t i = 1; i < load.conn_count; i++) {
        load.protocol->watch(&load.conns[i]);
        send_now(&load.conns[i]);
    }
    while (load.watching + 1 < load.conn_count)
        receive(epoll, WAIT_MS);
}

/* What a watcher has not received yet counts with the time that it has waited. */
static void end_watches(void)
{
    for (uint32_t i = 1; i < load.conn_count; i++)
        delivery_add_event(&load.delivery, &load.conns[i].watched, load.delivery.acked,
                           clock_now_us());
}

static double cpu_s(void)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static const struct protocol *choose(const char *name)
{
    const struct protocol *all[] = {&protocol_ours, &protocol_etcd, &protocol_nats,
                                    &protocol_redis};
    for (size_t i = 0; i < COUNT_OF(all); i++)
        if (strcmp(all[i]->name, name) == 0)
            return all[i];
    fprintf(stderr, "load: SYSTEM is ours, etcd, nats or redis\n");
    exit(2);
}

static void choose_mode(const char *name, const char *keys)
{
    static const char *const names[] = {"append", "fill",      "preload",  "overwrite",
                                        "get",    "local-get", "read-all", "watch"};
    while (load.mode < COUNT_OF(names) && strcmp(names[load.mode], name) != 0)
        load.mode++;
    load.keys = strtoull(keys, NULL, 10);
    load.next_key = load.mode == MODE_APPEND || load.mode == MODE_WATCH ? clock_wall_ns(NULL) : 0;
    srandom((unsigned)clock_now_us());
    errno = EINVAL;
    if (load.mode == COUNT_OF(names) || (load.mode != MODE_APPEND && load.keys == 0) ||
        (load.mode >= MODE_GET && load.mode != MODE_WATCH && load.protocol->read == NULL) ||
        (load.mode == MODE_PRELOAD && load.protocol->write_batch == NULL))
        die("MODE or KEYS");
}

static void open_all(const char *place, int epoll)
{
    char host[64];
    const char *colon = strrchr(place, ':');
    if (colon == NULL || (size_t)(colon - place) >= sizeof host)
        die("HOST:PORT");
    snprintf(host, sizeof host, "%.*s", (int)(colon - place), place);
    for (uint32_t i = 0; i < load.conn_count; i++) {
        struct conn *conn = &load.conns[i];
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = conn};
        conn->number = i;
        connect_to(conn, host, (uint16_t)atoi(colon + 1));
        if (!load.protocol->open(conn))
            die("greeting");
        if (epoll_ctl(epoll, EPOLL_CTL_ADD, conn->fd, &event) != 0)
            die("epoll_ctl");
    }
}

static void report(double seconds, double cpu)
{
    printf("{\"acked_per_s\":%.1f,\"p50_us\":%llu,\"p99_us\":%llu,\"max_us\":%llu,\"acked\":%llu,"
           "\"errors\":%llu,\"seconds\":%.3f,\"outstanding\":%u,\"client_cores\":%.2f,"
           "\"from_start_p99_us\":%llu}\n",
           (double)load.acked / seconds, (unsigned long long)histogram_quantile(&load.times, 0.5),
           (unsigned long long)histogram_quantile(&load.times, 0.99),
           (unsigned long long)load.times.max, (unsigned long long)load.acked,
           (unsigned long long)load.errors, seconds, load.outstanding, cpu / seconds,
           (unsigned long long)histogram_quantile(&load.delivery.from_start, 0.99));
}

int main(int argc, char **argv)
{
    if (argc != 10) {
        fprintf(stderr,
                "load SYSTEM HOST:PORT OUTSTANDING CONNECTIONS BYTES SECONDS WARM MODE KEYS\n");
        return 2;
    }
    load.protocol = choose(argv[1]);
    choose_mode(argv[8], argv[9]);
    load.outstanding = (uint32_t)atoi(argv[3]);
    load.conn_count = (uint32_t)atoi(argv[4]);
    size_t size = (size_t)atoi(argv[5]);
    if (load.outstanding < 1 || load.outstanding > OUTSTANDING_MAX || load.conn_count < 1 ||
        load.conn_count > CONNS_MAX || size < 1 || size > MiB(1) ||
        (load.mode == MODE_WATCH && load.protocol->watch == NULL && load.conn_count > 1))
        die("a number is out of its range");
    if (load.conn_count > load.outstanding)
        load.conn_count = load.outstanding;
    load.started_us = bytes_zeroed(load.outstanding, sizeof *load.started_us);
    load.idle = bytes_zeroed(load.outstanding, sizeof *load.idle);
    for (uint32_t slot = 0; slot < load.outstanding; slot++)
        load.idle[load.idle_count++] = slot;
    uint8_t *payload = bytes_zeroed(1, size + VALUE_SHIFTS);
    random_fill(payload, size + VALUE_SHIFTS);
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    (void)worker_use_batch_priority(); /* as our own bench */
    open_all(argv[2], epoll);
    if (load.mode == MODE_WATCH)
        begin_watches(epoll);
    run_for(epoll, atof(argv[7]), SPAN(payload, size));
    load.measuring = true;
    load.delivery.first_measured = load.delivery.acked;
    double cpu = cpu_s();
    uint64_t begin_us = clock_now_us();
    run_for(epoll, atof(argv[6]), SPAN(payload, size));
    if (load.mode == MODE_WATCH)
        end_watches();
    report((double)(clock_now_us() - begin_us) / 1e6, cpu_s() - cpu);
    return load.acked > 0 ? 0 : 1;
}
