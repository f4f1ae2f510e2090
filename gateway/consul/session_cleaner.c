#include "gateway/consul/session_cleaner.h"

#include "common/clock.h"
#include "gateway/consul/layout.h"

#include <poll.h>

enum { IDLE_MS = 250, TIMEOUT_MS = 2000, RETRY_MS = 1000, DENIED_PAUSE_MS = 30000 };

struct watched {
    struct hash_link link;
    char id[CONSUL_ID_SIZE];
    bool has_record, is_alive;
};

static bool stops(const struct session_cleaner *cleaner)
{
    return __atomic_load_n(&cleaner->stops, __ATOMIC_RELAXED);
}

static bool is_error(const struct ca_error *error, enum err err)
{
    return strcmp(error->name, err_name(err)) == 0;
}

/* ---- the table of sessions ------------------------------------------------------------------- */

static struct watched *find_or_add(struct session_cleaner *cleaner, struct span id)
{
    struct watched *session = hash_table_find(&cleaner->sessions, id);
    if (session != NULL)
        return session;
    session = bytes_zeroed(1, sizeof *session);
    memcpy(session->id, id.data, sizeof session->id);
    hash_table_add(&cleaner->sessions, &session->link, SPAN(session->id, id.size), session);
    return session;
}

static void forget(struct session_cleaner *cleaner, struct watched *session)
{
    cleanup_pool_remove(&cleaner->pool, session->link.key);
    hash_table_remove(&cleaner->sessions, &session->link);
    bytes_free(session);
}

static void forget_all(struct session_cleaner *cleaner)
{
    while (cleaner->sessions.count > 0)
        forget(cleaner, hash_table_oldest(&cleaner->sessions));
}

static bool find_id(struct span key, const char *prefix, struct span *id)
{
    if (!span_starts_with(key, SPAN_TEXT(prefix)))
        return false;
    *id = SPAN(key.data + strlen(prefix), key.size - strlen(prefix));
    return consul_id_is_valid(*id);
}

static void note_change(struct session_cleaner *cleaner, const struct ca_row *row)
{
    struct span id;
    bool is_record = find_id(SPAN_OF(row->key), CONSUL_SESSION_PREFIX, &id);
    if (!is_record && !find_id(SPAN_OF(row->key), CONSUL_ALIVE_PREFIX, &id))
        return;
    struct watched *session = find_or_add(cleaner, id);
    if (is_record)
        session->has_record = !row->removes;
    else
        session->is_alive = !row->removes;
    if (session->is_alive)
        cleanup_pool_remove(&cleaner->pool, id);
    else if (session->has_record)
        cleanup_pool_add(&cleaner->pool, id);
    else
        forget(cleaner, session);
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Applies watch events to the table of sessions. Returns the error if the watch fails. Returns
 * CA_OK if the cleaner is stopping, or if the credentials file has changed and the cluster handle
 * must therefore be reopened. */
static enum ca_code follow(struct session_cleaner *cleaner, struct ca_watch *watch)
{
    uint64_t checked_ms = clock_now_ms();
    while (!stops(cleaner)) {
        const struct ca_watch_event *event;
        uint64_t now_ms = clock_now_ms();
        enum ca_code code = ca_watch_next(watch, IDLE_MS, &event);
        if (code != CA_OK && code != CA_AGAIN)
            return code;
        if (code == CA_OK && event->kind == CA_WATCH_RESET)
            forget_all(cleaner);
        if (code == CA_OK && event->kind == CA_WATCH_CHANGE)
            note_change(cleaner, event->row);
        if (now_ms < checked_ms + RETRY_MS)
            continue;
        checked_ms = now_ms;
        if (cluster_handle_is_outdated(&cleaner->handle))
            break;
    }
    return CA_OK;
}

/* Opens a watch and follows it until it ends. Returns how long to pause before the next attempt. */
static uint64_t watch_once(struct session_cleaner *cleaner)
{
    const struct ca_watch_options options = {.prefix = CONSUL_ROOT};
    struct ca *ca = cluster_handle_get(&cleaner->handle);
    struct ca_watch *watch;
    if (ca == NULL || ca_watch_open(ca, &options, &watch) != CA_OK)
        return RETRY_MS;
    bool is_denied = follow(cleaner, watch) != CA_OK && is_error(ca_last_error(ca), ERR_DENIED);
    ca_watch_close(watch);
    forget_all(cleaner);
    return is_denied ? DENIED_PAUSE_MS : RETRY_MS;
}

static int run(void *self)
{
    struct session_cleaner *cleaner = self;
    while (!stops(cleaner)) {
        uint64_t pause_ms = watch_once(cleaner), until_ms = clock_now_ms() + pause_ms;
        cluster_handle_close(&cleaner->handle);
        while (!stops(cleaner) && clock_now_ms() < until_ms &&
               !cluster_handle_is_outdated(&cleaner->handle))
            poll(NULL, 0, IDLE_MS);
    }
    return 0;
}

enum err session_cleaner_open(struct session_cleaner *cleaner, const struct cluster_access *access)
{
    cleaner->handle =
        (struct cluster_handle){.access = access, .options.timeout_ms = TIMEOUT_MS, .only = -1};
    TRY(cleanup_pool_open(&cleaner->pool, access));
    return worker_start(&cleaner->worker, "sessions", run, cleaner);
}

void session_cleaner_stop(struct session_cleaner *cleaner)
{
    __atomic_store_n(&cleaner->stops, true, __ATOMIC_RELAXED);
    cleanup_pool_stop(&cleaner->pool);
}

void session_cleaner_close(struct session_cleaner *cleaner)
{
    session_cleaner_stop(cleaner);
    worker_join(&cleaner->worker);
    cleanup_pool_close(&cleaner->pool);
}
