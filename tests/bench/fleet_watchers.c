/* fleet_watchers.c - many named watchers in one process, each with its own handle and connection.
 *
 *     fleet_watchers NAME COUNT PREFIX ENDPOINT...
 *
 * The watchers are called NAME.0, NAME.1 and so on, and are spread over the endpoints. They
 * acknowledge every state immediately, and run until the process is killed. */
#include "client/changeagent.h"
#include "common/bytes.h"
#include "common/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

enum { EVENTS_MAX = 256, WAIT_MAX_MS = 1000 };

struct watcher {
    struct ca *ca;
    struct ca_watch *watch;
    uint64_t due_ms;
};

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "fleet_watchers: %s\n", what);
    exit(1);
}

static void watcher_open(struct watcher *watcher, const char *endpoint,
                         const struct ca_watch_options *options, int epoll)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = watcher};
    require(ca_open(&endpoint, 1, NULL, &watcher->ca) == CA_OK, "cannot open a handle");
    require(ca_watch_open(watcher->ca, options, &watcher->watch) == CA_OK, "cannot open a watch");
    require(epoll_ctl(epoll, EPOLL_CTL_ADD, ca_fd(watcher->ca), &event) == 0, "epoll_ctl failed");
}

static void watcher_run(struct watcher *watcher)
{
    const struct ca_watch_event *event;
    enum ca_code code;
    while ((code = ca_watch_next(watcher->watch, 0, &event)) == CA_OK)
        if (event->kind == CA_WATCH_SYNCED)
            ca_watch_ack(watcher->watch);
    require(code == CA_AGAIN, ca_last_error(watcher->ca)->detail);
    watcher->due_ms = clock_now_ms() + ca_wait_ms(watcher->ca);
}

/* Runs the watchers whose timers have expired, and returns the time until the next one does. */
static int run_timers(struct watcher *watchers, size_t count)
{
    uint64_t now_ms = clock_now_ms(), next_ms = now_ms + WAIT_MAX_MS;
    for (size_t i = 0; i < count; i++) {
        if (watchers[i].due_ms <= now_ms)
            watcher_run(&watchers[i]);
        next_ms = min_u64(next_ms, watchers[i].due_ms);
    }
    now_ms = clock_now_ms();
    return next_ms > now_ms ? (int)(next_ms - now_ms) : 0;
}

int main(int argc, char **argv)
{
    require(argc >= 5, "usage: fleet_watchers NAME COUNT PREFIX ENDPOINT...");
    size_t count = strtoul(argv[2], NULL, 10), endpoint_count = (size_t)argc - 4;
    struct watcher *watchers = bytes_zeroed(count, sizeof *watchers);
    int epoll = epoll_create1(0);
    for (size_t i = 0; i < count; i++) {
        char name[128];
        snprintf(name, sizeof name, "%s.%zu", argv[1], i);
        watcher_open(&watchers[i], argv[4 + i % endpoint_count],
                     &(struct ca_watch_options){.prefix = argv[3], .consumer = name}, epoll);
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(epoll, events, EVENTS_MAX, run_timers(watchers, count));
        for (int i = 0; i < ready; i++)
            watcher_run(events[i].data.ptr);
    }
}
