/* downloads.c - the pages of watches that need storage: reads each once, and sends it to a few
 * clients at a time.
 *
 * Each turn of the loop spends only a short time here, so writes are not delayed. Large pages wait
 * while earlier ones are still in this process, so memory does not grow with the fleet. Nobody is
 * to wait for slow clients, however: while their pages fill the process, all pages are short enough
 * for the kernel's buffers. Only a single large value cannot be shortened. */
#include "api/read/read.h"

#include "api/clients/clients.h"
#include "common/clock.h"

enum {
    TURN_US = 5000, /* of CPU time, so that a busy machine does not starve downloads */
    SHORT_PAGE_BYTES = 64 << 10,
    SENDING_BYTES_MAX = 16 << 20, /* of new pages; and of slow ones until pages become short */
    SLOW_BYTES_MAX = 96 << 20,
    SLOW_AFTER_MS = 300,
    /* A page counts for this long, and not at all if its client's key has this much to read
     * already. The key's own limit bounds those. */
    SENDING_MS = 10000,
    SENDING_KEY_BYTES_MAX = SENDING_BYTES_MAX * 2,
    /* A client that waits is told so before its patience ends. */
    NOTICE_AFTER_MS = 500,
    NOTICE_EVERY_MS = 4000,
    NOTICE_WAIT_MS = 5000,
    BUSY_AFTER_MS = 1000,
    BUSY_PAUSE_MS = 400,
};

/* A page that has not left this process completely. */
struct sending {
    uint64_t conn, bytes, began_ms;
    bool keyed;
};

static uint64_t current_version(struct api *api)
{
    struct downloads *downloads = &api->downloads;
    const uint64_t log[] = {api->state.history, api->state.first_id, api->state.last_id};
    downloads->version += memcmp(downloads->log, log, sizeof log) != 0;
    memcpy(downloads->log, log, sizeof log);
    return downloads->version;
}

/* ---- the network ----------------------------------------------------------------------------- */

static uint64_t unsent_to(const struct api *api, uint64_t conn, bool keyed)
{
    return frontend_unsent_to(&api->frontend,
                              &(struct frontend_route){.conn = conn, .keyed = keyed});
}

static void count_sending(struct api *api)
{
    struct downloads *downloads = &api->downloads;
    struct sending *all = (struct sending *)(void *)downloads->sending.data;
    size_t kept = 0;
    downloads->new_bytes = downloads->slow_bytes = 0;
    for (size_t i = 0; i < downloads->sending.size / sizeof *all; i++) {
        all[i].bytes = min_u64(all[i].bytes, unsent_to(api, all[i].conn, all[i].keyed));
        uint64_t age_ms = api_now_ms(api) - all[i].began_ms;
        if (all[i].bytes == 0 || age_ms >= SENDING_MS)
            continue;
        *(age_ms < SLOW_AFTER_MS ? &downloads->new_bytes : &downloads->slow_bytes) += all[i].bytes;
        all[kept++] = all[i];
    }
    downloads->sending.size = kept * sizeof *all;
    downloads->pages.is_stalled = downloads->slow_bytes >= SLOW_BYTES_MAX;
}

static void add_sending(struct api *api, const struct frontend_route *route, uint64_t bytes)
{
    const struct conn_group *group = route->keyed ? frontend_group(&api->frontend, route) : NULL;
    const struct sending sending = {route->conn, bytes, api_now_ms(api), route->keyed};
    if (group != NULL && group->unsent > SENDING_KEY_BYTES_MAX)
        return;
    bytes_append(&api->downloads.sending, &sending, sizeof sending);
    api->downloads.new_bytes += bytes;
}

static bool is_network_full(const struct downloads *downloads)
{
    return downloads->new_bytes >= SENDING_BYTES_MAX || downloads->pages.is_stalled;
}

static bool needs_short_pages(const struct downloads *downloads)
{
    return downloads->slow_bytes >= SENDING_BYTES_MAX;
}

/* ---- queries and replies --------------------------------------------------------------------- */

void downloads_add(struct api *api, const struct frontend_route *route,
                   const struct message_read_watch *query)
{
    struct message_read_watch own = *query;
    if (needs_short_pages(&api->downloads))
        own.bytes = min_u64(own.bytes, SHORT_PAGE_BYTES);
    shared_pages_add(&api->downloads.pages, &own, frontend_takes_notices(&api->frontend, route),
                     current_version(api));
}

enum err downloads_on_result(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    shared_pages_on_result(&api->downloads.pages, &message->watch_read, api_now_ms(api));
    return ERR_NONE;
}

void downloads_start_due(struct api *api)
{
    struct shared_pages *pages = &api->downloads.pages;
    struct message query;
    while (shared_pages_next_query(pages, current_version(api), api_now_ms(api), &query)) {
        query.read_watch.applied_index = api->state.applied_index;
        if (link_send(&api->state_thread, 0, &query) == ERR_NONE)
            continue;
        const struct message_watch_read failure = {.ticket = query.read_watch.ticket,
                                                   .error = SPAN_TEXT(err_name(ERR_NOT_READY))};
        shared_pages_on_result(pages, &failure, api_now_ms(api));
    }
}

static void send_large_page(struct api *api, download_reply *reply,
                            const struct frontend_route *route,
                            const struct message_watch_read *result)
{
    uint64_t began_us = clock_thread_us(), unsent = unsent_to(api, route->conn, route->keyed);
    reply(api, result);
    cpu_limits_charge_reply(api, route, clock_thread_us() - began_us);
    add_sending(api, route, unsent_to(api, route->conn, route->keyed) - unsent);
}

/* Returns false if no reader can be served. */
static bool serve_reader(struct api *api, download_reply *reply)
{
    struct downloads *downloads = &api->downloads;
    struct message_watch_read result;
    if (!shared_pages_next_reader(&downloads->pages, is_network_full(downloads),
                                  current_version(api), api_now_ms(api), &result))
        return false;
    struct pending_read *pending = pending_reads_find_query(&api->pending_reads, result.ticket);
    downloads->served_ms = api_now_ms(api);
    if (pending == NULL)
        return true;
    const struct frontend_route route = pending->route; /* the reply may remove the read */
    if (!frontend_is_connected(&api->frontend, &route))
        pending_reads_remove(&api->pending_reads, pending);
    else if (result.rows.size > SHARED_PAGES_SMALL_BYTES)
        send_large_page(api, reply, &route, &result);
    else
        reply(api, &result);
    return true;
}

void downloads_serve(struct api *api, download_reply *reply)
{
    struct downloads *downloads = &api->downloads;
    downloads->memory_page_bytes = 0;
    if (downloads->pages.lists[SHARED_PAGE_READY].count == 0)
        return;
    if (is_network_full(downloads))
        count_sending(api);
    if (needs_short_pages(downloads))
        shared_pages_shorten(&downloads->pages, SHORT_PAGE_BYTES);
    for (uint64_t until_us = clock_thread_us() + TURN_US; clock_thread_us() < until_us;)
        if (!serve_reader(api, reply))
            return;
    loop_move_timer(&api->base.loop, downloads->timer, 0);
}

/* ---- clients that wait ----------------------------------------------------------------------- */

/* If storage hangs instead, clients are to try another node. */
static bool is_working(const struct api *api)
{
    const struct downloads *downloads = &api->downloads;
    return api_now_ms(api) < downloads->served_ms + NOTICE_AFTER_MS ||
           (is_network_full(downloads) && downloads->pages.lists[SHARED_PAGE_READY].count > 0);
}

static void send_notice(struct api *api, struct pending_read *pending)
{
    struct message notice = {.type = MESSAGE_WORKING, .working.wait_ms = NOTICE_WAIT_MS};
    notice.request = pending->request;
    frontend_reply(&api->frontend, &pending->route, &notice);
    pending->noticed_ms = api_now_ms(api);
    pending->deadline_ms = max_u64(pending->deadline_ms, api_now_ms(api) + NOTICE_WAIT_MS);
}

/* Without a reply the client would send its request again, and then get the page twice. */
static void send_busy(struct api *api, struct pending_read *pending)
{
    struct message reply;
    answer_failed(&api->state, ERR_BUSY, "many clients are downloading from this node; retry later",
                  &reply);
    reply.failed.retry_after_ms = BUSY_PAUSE_MS;
    reply_finish_read(api, pending, &reply);
}

void downloads_check_waiting(struct api *api, struct pending_read *pending)
{
    uint64_t now_ms = api_now_ms(api), waited_ms = now_ms - pending->queued_ms;
    bool waits_for_own_limit = pending->turn.lane != NULL && !pending->turn.is_running;
    if (waited_ms < NOTICE_AFTER_MS || !is_working(api))
        return;
    if (!frontend_takes_notices(&api->frontend, &pending->route)) {
        if (waited_ms >= BUSY_AFTER_MS && !waits_for_own_limit)
            send_busy(api, pending);
    } else if (pending->noticed_ms < pending->queued_ms ||
               now_ms >= pending->noticed_ms + NOTICE_EVERY_MS) {
        send_notice(api, pending);
    }
}

/* ---- open and close -------------------------------------------------------------------------- */

/* The turn of the loop that this timer causes ends by serving readers. */
static void wake(void *owner)
{
}

void downloads_open(struct api *api)
{
    api->downloads.timer = loop_add_timer(&api->base.loop, 0, 0, wake, api);
}

void downloads_expire(struct api *api)
{
    count_sending(api);
    shared_pages_expire(&api->downloads.pages, api_now_ms(api));
    page_encoder_expire(&api->page_encoder, api_now_ms(api));
}

void downloads_close(struct api *api)
{
    shared_pages_close(&api->downloads.pages);
    page_encoder_close(&api->page_encoder);
    bytes_close(&api->downloads.sending);
}
