#include "gateway/cluster/node_watch.h"

#include "common/clock.h"
#include "gateway/cluster/cluster_handle.h"
#include "protocol/export/change_json.h"

#include <stdio.h>

/* The page shows the beginning of long data; the rest would be sent to each reader each second. */
static void cut_data(struct change *change)
{
    size_t size = WATCH_DATA_BYTES;
    if (change->data.size <= size)
        return;
    while (size > WATCH_DATA_BYTES - 4 && (change->data.data[size] & 0xc0) == 0x80)
        size--; /* not within a character */
    change->data.size = size;
    change->ctype = SPAN_TEXT("text/plain"); /* what is cut is no JSON any more */
}

struct listing {
    struct bytes *out;
    uint64_t below; /* id of the last one that was added */
    uint32_t count;
};

static void add_change(struct listing *listing, const struct ca_row *row, bool has_data)
{
    char size[32];
    struct change change;
    if (row->id >= listing->below || listing->count == WATCH_CHANGES)
        return;
    cluster_access_change(row, &change);
    cut_data(&change);
    if (!has_data) {
        snprintf(size, sizeof size, "%llu bytes", (unsigned long long)row->data_size);
        change.data = SPAN_TEXT(size);
    }
    bytes_append(listing->out, ",", listing->count > 0);
    change_json_write(row->id, row->ts, &change, listing->out);
    listing->below = row->id;
    listing->count++;
}

static void add_page(struct listing *listing, struct ca *ca, bool has_data)
{
    const struct ca_query query = {.last = true,
                                   .reverse = true,
                                   .limit = WATCH_CHANGES,
                                   .bytes = 64 << 10,
                                   .headers_only = !has_data};
    struct ca_page *page;
    if (ca_list(ca, &query, &page) != CA_OK)
        return;
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        add_change(listing, ca_page_row(page, i), has_data);
    ca_page_close(page);
}

/* Those behind large ones are listed without their data. */
static void add_changes(struct ca *ca, struct bytes *out)
{
    struct listing listing = {.out = out, .below = UINT64_MAX};
    add_page(&listing, ca, true);
    if (listing.count > 0 && listing.count < WATCH_CHANGES && listing.below > 1)
        add_page(&listing, ca, false);
}

static void resume_all(struct http_request *waiting)
{
    while (waiting != NULL) {
        struct http_request *request = waiting;
        waiting = request->next; /* afterwards it belongs to another thread */
        http_request_resume(request);
    }
}

/* Keeps the answer of a node; the last one of a round lets those go on that wait for it. */
static void store(struct watched_node *node, enum ca_code code, struct ca_status *state,
                  struct bytes *changes)
{
    struct node_watch *watch = node->watch;
    struct http_request *waiting = NULL;
    pthread_mutex_lock(&watch->lock);
    ca_status_close(&node->state);
    bytes_close(&node->changes);
    node->replied = code == CA_OK;
    node->state = *state;
    node->changes = *changes;
    if (node->replied)
        memcpy(node->name, state->name, sizeof node->name);
    if (--watch->missing == 0) {
        watch->finished_ms = clock_now_ms();
        waiting = watch->waiting;
        watch->waiting = NULL;
    }
    pthread_mutex_unlock(&watch->lock);
    resume_all(waiting);
}

static bool wait_round(struct watched_node *node)
{
    struct node_watch *watch = node->watch;
    pthread_mutex_lock(&watch->lock);
    while (!watch->stops && node->round == watch->round)
        pthread_cond_wait(&watch->has_round, &watch->lock);
    node->round = watch->round;
    bool stops = watch->stops;
    pthread_mutex_unlock(&watch->lock);
    return !stops;
}

static int run(void *self)
{
    struct watched_node *node = self;
    struct cluster_handle handle = {
        .access = node->watch->access, .options.timeout_ms = WATCH_REPLY_MS, .only = node->slot};
    while (wait_round(node)) {
        struct ca_status state = {0};
        struct bytes changes = {0};
        struct ca *ca = cluster_handle_get(&handle);
        enum ca_code code = ca != NULL ? ca_status(ca, 0, &state) : CA_NOMEM;
        if (code == CA_OK)
            add_changes(ca, &changes);
        store(node, code, &state, &changes);
    }
    cluster_handle_close(&handle);
    return 0;
}

enum err node_watch_open(struct node_watch *watch, const struct cluster_access *access)
{
    pthread_mutex_init(&watch->lock, NULL);
    pthread_cond_init(&watch->has_round, NULL);
    watch->access = access;
    for (uint32_t i = 0; i < access->count; i++) {
        watch->nodes[i].watch = watch;
        watch->nodes[i].slot = (int)i;
        TRY(worker_start(&watch->nodes[i].worker, "watch", run, &watch->nodes[i]));
    }
    return ERR_NONE;
}

void node_watch_close(struct node_watch *watch)
{
    if (watch->access == NULL)
        return;
    pthread_mutex_lock(&watch->lock);
    watch->stops = true;
    pthread_cond_broadcast(&watch->has_round);
    pthread_mutex_unlock(&watch->lock);
    for (uint32_t i = 0; i < watch->access->count; i++) {
        worker_join(&watch->nodes[i].worker);
        ca_status_close(&watch->nodes[i].state);
        bytes_close(&watch->nodes[i].changes);
    }
    pthread_cond_destroy(&watch->has_round);
    pthread_mutex_destroy(&watch->lock);
}

enum http_next node_watch_ask(struct node_watch *watch, struct http_request *request,
                              http_step *step)
{
    pthread_mutex_lock(&watch->lock);
    bool fresh = watch->round > 0 && watch->missing == 0 &&
                 clock_now_ms() < watch->finished_ms + WATCH_FRESH_MS;
    if (!fresh) {
        request->step = step;
        http_request_suspend(request);
        request->next = watch->waiting;
        watch->waiting = request;
        if (watch->missing == 0) {
            watch->missing = watch->access->count;
            watch->round++;
            pthread_cond_broadcast(&watch->has_round);
        }
    }
    pthread_mutex_unlock(&watch->lock);
    return fresh ? step(request) : HTTP_WAITS;
}

void node_watch_lock(struct node_watch *watch)
{
    pthread_mutex_lock(&watch->lock);
}

void node_watch_unlock(struct node_watch *watch)
{
    pthread_mutex_unlock(&watch->lock);
}
