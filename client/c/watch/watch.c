#include "client/c/watch/watch.h"

#include "client/c/watch/patch_decoder.h"
#include "common/clock.h"
#include "common/text.h"

#include <stdlib.h>

enum {
    BLOCK_MS = 5000,     /* the interval of synced events while no key changes */
    PAUSE_MS = 50,       /* the pause after a failure, or after an empty stale page */
    STALE_LOG_MS = 5000, /* the delay before staleness is logged; longer than an election */
};

struct received_page {
    struct ca_page *page;
    /* The watch's position before this page, kept so that the page can be fetched again if a patch
     * cannot be applied. NULL if the page has no patches. */
    struct watch_step *start;
};

/* ---- requests -------------------------------------------------------------------------------- */

static void on_failure(struct ca_watch *watch, const struct ca_error *error)
{
    bool is_transient = error->code == CA_TIMEOUT || error->code == CA_NO_LEADER ||
                        client_forgives(watch->ca, error, &watch->was_denied);
    if (is_transient)
        watch->pause_ms = clock_now_ms() + PAUSE_MS;
    else if (client_awaits_repair(watch->ca, error))
        watch->pause_ms = clock_now_ms() + ERROR_REPAIR_PAUSE_MS;
    else
        watch->error = *error;
}

/* Returns true if the reply continues from the position of `step`. A node can push several replies
 * for one request. In every reply except the first, `since` is the id after which the page starts.
 * The first reply has no `since`, so its end (`id`) is checked instead. This rejects a duplicate of
 * the first reply that ends before our position. */
static bool is_next_page(const struct watch_step *step, const struct message_watch_page *reply)
{
    return reply->since != 0 ? reply->since == step->id : !reply->more || reply->id >= step->id;
}

static enum err add_page(struct ca_watch *watch, const struct client_request *request,
                         const struct message_watch_page *reply, struct ca_page **page)
{
    const struct watch_step start = watch->step;
    if (bytes_reserve(&watch->received, sizeof(struct received_page)) == NULL)
        return ERR_NOMEM;
    TRY(watch_step_accept(watch->ca, request, reply, &watch->step, page));
    struct received_page received = {.page = *page};
    if (patch_decoder_is_needed(*page)) {
        bool is_wanted = watch->value_of != NULL && !watch->needs_whole_page;
        received.start = is_wanted ? malloc(sizeof start) : NULL;
        if (received.start == NULL) {
            ca_page_close(*page);
            watch->step = start;
            return is_wanted ? ERR_NOMEM : ERR_BAD_MESSAGE;
        }
        *received.start = start;
    }
    bytes_append(&watch->received, &received, sizeof received);
    watch->needs_whole_page = false;
    return ERR_NONE;
}

/* Queues a received page. Returns false if the page is discarded. A page that follows a lost page
 * is discarded, and the next request fetches both pages again. */
static bool accept_page(struct ca *ca, struct client_request *request,
                        const struct message_watch_page *reply)
{
    struct ca_watch *watch = request->owner;
    struct watch_step *step = &watch->step;
    struct ca_page *page;
    if (watch->error.code != CA_OK || !is_next_page(step, reply))
        return false;
    enum err err = add_page(watch, request, reply, &page);
    if (err != ERR_NONE) {
        client_set_error(&watch->error, err == ERR_NOMEM ? CA_NOMEM : CA_REFUSED, err, NULL);
        return false;
    }
    request->message.watch_keys.cursor = SPAN_TEXT(step->cursor); /* a retry resumes here */
    watch->was_denied = false;
    if (step->synced)
        step->block_ms = BLOCK_MS;
    if (step->stale && ca->stale_since_ms != 0 &&
        clock_now_ms() >= ca->stale_since_ms + STALE_LOG_MS)
        client_log(ca, "stale data from a node that has no leader or is behind:",
                   ca->nodes[request->slot].endpoint);
    if (step->stale && ca_page_count(page) == 0)
        watch->pause_ms = clock_now_ms() + PAUSE_MS;
    return true;
}

static void on_reply(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct ca_watch *watch = request->owner;
    watch->request = NULL;
    if (reply == NULL)
        on_failure(watch, &request->result.error);
    else
        accept_page(ca, request, &reply->watch_page);
}

static void start_request(struct ca_watch *watch)
{
    struct client_request *request = watch_step_open_request(watch->ca, &watch->step);
    if (request == NULL) { /* the handle has too many requests */
        watch->pause_ms = clock_now_ms() + PAUSE_MS;
        return;
    }
    watch->request = request;
    request->message.watch_keys.push = true;
    if (watch->value_of != NULL && !watch->needs_whole_page)
        patch_decoder_offer(&request->message.watch_keys);
    watch_report_name_request(watch->report, &request->message.watch_keys);
    request->push = accept_page;
    request->is_background = true;
    request->page_bytes = &watch->step.bytes;
    requests_start(watch->ca, request, on_reply, watch);
    /* Extend the deadline, because the handle's timeout may be shorter than a long poll. */
    request->attempt.deadline_ms += request->message.watch_keys.block_ms;
}

/* ---- events ---------------------------------------------------------------------------------- */

static struct ca_watch_event take_event(struct watch_events *events)
{
    if (events->reset) {
        events->reset = false;
        return (struct ca_watch_event){.kind = CA_WATCH_RESET};
    }
    if (events->next_row < ca_page_count(events->page))
        return (struct ca_watch_event){.kind = CA_WATCH_CHANGE,
                                       .row = ca_page_row(events->page, events->next_row++)};
    events->synced = false;
    return (struct ca_watch_event){.kind = CA_WATCH_SYNCED,
                                   .id = events->id,
                                   .cursor = events->place.cursor,
                                   .stale = events->stale};
}

/* Drops the queued pages, and cancels the request so that no more pages arrive. */
static void drop_pages(struct ca_watch *watch)
{
    struct received_page *pages = (void *)watch->received.data;
    if (watch->request != NULL)
        requests_cancel(watch->ca, watch->request);
    watch->request = NULL;
    for (size_t i = 0; i < watch->received.size / sizeof *pages; i++) {
        ca_page_close(pages[i].page);
        free(pages[i].start);
    }
    watch->received.size = 0;
}

static void fetch_again(struct ca_watch *watch, const struct watch_step *start, struct ca_bytes key)
{
    char text[CLIENT_TEXT_MAX];
    span_to_string(text, sizeof text, SPAN(key.data, key.size));
    client_log(watch->ca, "patch does not fit the local value, which is fetched again:", text);
    watch->step = *start;
    watch->step.block_ms = 0;
    watch->needs_whole_page = true;
    drop_pages(watch);
}

/* Removes the oldest page from the queue and returns it. Returns NULL if the queue is empty, or if
 * a patch cannot be decoded and the page must be fetched again.
 *
 * All patches are decoded before any row is delivered, so that a page is never delivered in part.
 * The repeated request might reach a lagging node that does not have the page's changes. The watch
 * would then report the partly delivered page as a complete state. */
static struct ca_page *take_page(struct ca_watch *watch)
{
    struct bytes *received = &watch->received;
    struct received_page first;
    if (received->size == 0)
        return NULL;
    memcpy(&first, received->data, sizeof first);
    const struct ca_row *misfit =
        first.start != NULL ? patch_decoder_apply(first.page, watch->value_of, watch->value_owner)
                            : NULL;
    if (misfit != NULL) {
        fetch_again(watch, first.start, misfit->key);
        return NULL;
    }
    free(first.start);
    received->size -= sizeof first;
    memmove(received->data, received->data + sizeof first, received->size);
    return first.page;
}

/* Advances watch->events to the next received page. Pages that were pushed while the caller was
 * busy form one group, with one synced event. If the watch has not caught up yet, the next page is
 * requested now, so that the node reads it while the caller processes the current page. */
static void turn_page(struct ca_watch *watch)
{
    const struct watch_step *step = &watch->step;
    struct watch_events *events = &watch->events;
    ca_page_close(events->page);
    *events = (struct watch_events){.page = take_page(watch)};
    if (events->page == NULL || watch->received.size > 0)
        return;
    *events = (struct watch_events){.page = events->page,
                                    .reset = step->reset,
                                    .synced = step->synced,
                                    .stale = step->stale,
                                    .id = step->id};
    memcpy(events->place.cursor, step->cursor, sizeof step->cursor);
    memcpy(events->place.resume, step->resume, step->resume_size);
    events->place.resume_size = step->resume_size;
    if (!step->synced && watch_needs_request(watch, clock_now_ms())) {
        start_request(watch);
        client_poll(watch->ca, 0);
    }
}

/* Returns CA_OK when watch->events has an event. */
static enum ca_code wait_for_event(struct ca_watch *watch, uint32_t wait_ms)
{
    uint64_t end_ms = clock_now_ms() + wait_ms;
    for (;;) {
        turn_page(watch);
        if (watch_has_event(&watch->events))
            return CA_OK;
        if (watch->received.size > 0)
            continue;
        if (watch->error.code != CA_OK) {
            watch->has_reported_error = true;
            return client_fail_as(watch->ca, &watch->error);
        }
        uint64_t now_ms = clock_now_ms();
        if (watch_needs_request(watch, now_ms))
            start_request(watch);
        if (client_poll(watch->ca, 0) > 0 || watch_is_due(watch, now_ms))
            continue;
        if (now_ms >= end_ms)
            return CA_AGAIN;
        client_poll(watch->ca, (uint32_t)(end_ms - now_ms));
    }
}

/* ---- the public functions -------------------------------------------------------------------- */

enum ca_code ca_watch_open(struct ca *ca, const struct ca_watch_options *options,
                           struct ca_watch **opened)
{
    const char *prefix = options != NULL ? options->prefix : NULL;
    const char *cursor = options != NULL ? options->cursor : NULL;
    *opened = NULL;
    enum ca_code code = watch_step_check(ca, prefix, cursor);
    if (code != CA_OK)
        return code;
    struct ca_watch *watch = calloc(1, sizeof *watch);
    if (watch == NULL)
        return client_no_memory(ca);
    code = watch_report_open(ca, options, watch);
    if (code != CA_OK) {
        free(watch);
        return code;
    }
    span_to_string(watch->prefix, sizeof watch->prefix, client_text(prefix));
    span_to_string(watch->step.cursor, sizeof watch->step.cursor, client_text(cursor));
    watch->step.prefix = watch->prefix;
    watch->received.soft = true;
    home_begin(ca);
    watch->ca = ca;
    watch->next = ca->watches;
    ca->watches = watch;
    *opened = watch;
    return CA_OK;
}

enum ca_code ca_watch_next(struct ca_watch *watch, uint32_t wait_ms,
                           const struct ca_watch_event **event)
{
    *event = NULL;
    enum ca_code code = watch_has_event(&watch->events) ? CA_OK : wait_for_event(watch, wait_ms);
    if (code != CA_OK)
        return code;
    watch->event = take_event(&watch->events);
    watch_report_note(watch->report, &watch->event);
    *event = &watch->event;
    return CA_OK;
}

bool watch_place_get(const struct ca_watch *watch, struct watch_place *place)
{
    if (watch_has_event(&watch->events))
        return false;
    *place = watch->events.place;
    return place->cursor[0] != '\0' || place->resume_size > 0;
}

void watch_place_set(struct ca_watch *watch, const struct watch_place *place)
{
    memcpy(watch->step.cursor, place->cursor, sizeof place->cursor);
    memcpy(watch->step.resume, place->resume, place->resume_size);
    watch->step.resume_size = place->resume_size;
}

void watch_accept_patches(struct ca_watch *watch, watch_value_of *value_of, void *owner)
{
    watch->value_of = value_of;
    watch->value_owner = owner;
}

void ca_watch_close(struct ca_watch *watch)
{
    if (watch == NULL)
        return;
    struct ca_watch **link = &watch->ca->watches;
    while (*link != watch)
        link = &(*link)->next;
    *link = watch->next;
    drop_pages(watch);
    watch_report_close(watch->report);
    bytes_close(&watch->received);
    ca_page_close(watch->events.page);
    free(watch);
}
