/* fleet_watchers.c - many named watchers in one process, each with its own handle and connections.
 *
 *     fleet_watchers signed FIRST COUNT FILES CREDENTIALS ENDPOINT...
 *     fleet_watchers single FIRST COUNT DIGEST CREDENTIALS ENDPOINT...
 *
 * Signed watchers are numbered from FIRST, and know all endpoints. Number 7 is called w7, uses the
 * file CREDENTIALS/w7.cred, and compares what it gets with the directory FILES (fleet_content.h).
 * Single watchers are signed, too, but expect one value, whose SHA-256 is given in hexadecimal.
 * Each prints a line `synced` for its first state, and a line `value` whenever it gets the value.
 * All acknowledge every state immediately, and run until the process is killed. */
#include "client/private.h"
#include "common/clock.h"
#include "tests/bench/fleet_content.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

enum { EVENTS_MAX = 256, WAIT_MAX_MS = 1000, NAME_SIZE = 128 };

struct watcher {
    char name[NAME_SIZE];
    struct ca *ca;
    struct ca_watch *watch;
    uint64_t due_ms;
    struct content *content; /* NULL: nothing is compared */
    struct content_copy copy;
    uint64_t ids[CONTENT_FILES];
    const char *digest; /* of a single watcher */
    bool was_synced;
};

static void log_line(void *owner, const char *line)
{
    const struct watcher *watcher = owner;
    fprintf(stderr, "%.3f %s: %s\n", (double)clock_now_ms() / 1000, watcher->name, line);
}

static void watch_prefix(struct watcher *watcher, const char *prefix)
{
    const struct ca_watch_options options = {.prefix = prefix, .consumer = watcher->name};
    require(ca_watch_open(watcher->ca, &options, &watcher->watch) == CA_OK, "cannot open a watch");
}

static struct ca_bytes value_of(void *owner, struct ca_bytes key, uint64_t *id)
{
    const struct watcher *watcher = owner;
    size_t number = content_file_number(SPAN(key.data, key.size));
    require(watcher->copy.versions[number] > 0, "a patch has no base");
    const struct bytes *file = &watcher->content->files[watcher->copy.versions[number] - 1][number];
    *id = watcher->ids[number];
    return (struct ca_bytes){file->data, file->size};
}

static void open_signed(struct watcher *watcher, size_t slot, int argc, char **argv)
{
    const struct ca_options options = {.log = log_line, .log_owner = watcher};
    char path[4096];
    snprintf(watcher->name, sizeof watcher->name, "w%zu", strtoul(argv[2], NULL, 10) + slot);
    snprintf(path, sizeof path, "%s/%s.cred", argv[5], watcher->name);
    require(ca_open_credentials((const char *const *)argv + 6, (size_t)argc - 6, path, &options,
                                &watcher->ca) == CA_OK,
            "cannot open a handle");
    watch_prefix(watcher, CONTENT_PREFIX);
    if (watcher->content != NULL)
        watch_accept_patches(watcher->watch, value_of, watcher);
}

static void compare(struct watcher *watcher, const struct ca_watch_event *event)
{
    const struct ca_row *row = event->row;
    if (event->kind == CA_WATCH_CHANGE)
        watcher->ids[content_file_number(SPAN(row->key.data, row->key.size))] = row->id;
    if (event->kind == CA_WATCH_RESET)
        memset(watcher->copy.versions, 0, sizeof watcher->copy.versions);
    else if (event->kind == CA_WATCH_CHANGE)
        content_put(watcher->content, &watcher->copy, SPAN(row->key.data, row->key.size),
                    SPAN(row->data.data, row->data.size));
    else if (!event->stale || watcher->copy.versions[0] > 0) /* it may precede the first publish */
        content_synced(watcher->content, &watcher->copy);
}

static void compare_single(struct watcher *watcher, const struct ca_watch_event *event)
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    char text[2 * sizeof digest + 1];
    if (event->kind == CA_WATCH_CHANGE) {
        crypto_hash_sha256(digest, (const void *)event->row->data.data, event->row->data.size);
        sodium_bin2hex(text, sizeof text, digest, sizeof digest);
        require(strcmp(text, watcher->digest) == 0, "the value differs from the published file");
        puts("value");
    } else if (event->kind == CA_WATCH_SYNCED && !watcher->was_synced) {
        watcher->was_synced = true;
        puts("synced");
    }
    fflush(stdout);
}

static void watcher_run(struct watcher *watcher)
{
    const struct ca_watch_event *event;
    enum ca_code code;
    while ((code = ca_watch_next(watcher->watch, 0, &event)) == CA_OK) {
        if (watcher->content != NULL)
            compare(watcher, event);
        else if (watcher->digest != NULL)
            compare_single(watcher, event);
        if (event->kind == CA_WATCH_SYNCED)
            ca_watch_ack(watcher->watch);
    }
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
    static struct content content;
    bool is_signed = argc >= 7 && strcmp(argv[1], "signed") == 0;
    bool is_single = argc >= 7 && strcmp(argv[1], "single") == 0;
    require(is_signed || is_single, "wrong arguments; see tests/bench/fleet_watchers.c");
    size_t count = strtoul(argv[3], NULL, 10);
    struct watcher *watchers = bytes_zeroed(count, sizeof *watchers);
    int epoll = epoll_create1(0);
    if (is_signed)
        content_open(&content, argv[4], count);
    for (size_t i = 0; i < count; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &watchers[i]};
        watchers[i].content = is_signed ? &content : NULL;
        watchers[i].digest = is_single ? argv[4] : NULL;
        open_signed(&watchers[i], i, argc, argv);
        require(epoll_ctl(epoll, EPOLL_CTL_ADD, ca_fd(watchers[i].ca), &event) == 0,
                "epoll_ctl failed");
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(epoll, events, EVENTS_MAX, run_timers(watchers, count));
        for (int i = 0; i < ready; i++)
            watcher_run(events[i].data.ptr);
    }
}
