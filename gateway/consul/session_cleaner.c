#include "gateway/consul/session_cleaner.h"

#include "client/private.h"
#include "common/clock.h"
#include "common/log.h"
#include "gateway/consul/layout.h"
#include "gateway/consul/plan_run.h"
#include "gateway/consul/session_plan.h"

#include <poll.h>

enum {
    IDLE_MS = 250,
    TIMEOUT_MS = 2000,
    /* A cleaner waits between one and two times this long, so that usually only one gateway writes,
     * and none competes with a `destroy`. */
    GRACE_MS = 100,
    RETRY_MS = 1000,
    RETRY_MAX_MS = 8000,
    DENIED_PAUSE_MS = 30000,
};

struct watched {
    struct hash_link link;
    char id[CONSUL_ID_SIZE];
    bool has_record, is_alive;
    uint64_t due_ms; /* if it has a record and is not alive */
    uint32_t failures;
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
    hash_table_remove(&cleaner->sessions, &session->link);
    bytes_free(session);
}

static void forget_all(struct session_cleaner *cleaner)
{
    while (cleaner->sessions.count > 0)
        forget(cleaner, hash_table_oldest(&cleaner->sessions));
    cleaner->due_ms = UINT64_MAX;
}

static void schedule(struct session_cleaner *cleaner, struct watched *session, uint64_t due_ms)
{
    session->due_ms = due_ms;
    cleaner->due_ms = min_u64(cleaner->due_ms, due_ms);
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
    if (!session->is_alive && session->has_record)
        schedule(cleaner, session, clock_now_ms() + GRACE_MS + random_u64() % GRACE_MS);
    else if (!session->is_alive)
        forget(cleaner, session);
}

/* ---- cleaning -------------------------------------------------------------------------------- */

static enum err build(struct plan *plan, void *owner)
{
    const struct watched *session = owner;
    return session_plan_clean(plan, session->link.key);
}

/* Logs less and less often. A gateway that may not write the keys gives the others time first. */
static void note_failure(struct session_cleaner *cleaner, struct watched *session,
                         const struct ca_error *error)
{
    uint32_t count = ++session->failures;
    if ((count & (count - 1)) == 0 && (count > 2 || !is_error(error, ERR_DENIED)))
        log_warn("session_cleanup_failed", kv_span("session", session->link.key),
                 kv_text("error", error->name), kv_text("reason", error->detail));
    schedule(cleaner, session, clock_now_ms() + min_u64((uint64_t)count * RETRY_MS, RETRY_MAX_MS));
}

/* The session stays in the table until the watch reports the deletion of its record. Returns false
 * if the log was replaced, so that the handle is of no more use. */
static bool clean(struct session_cleaner *cleaner, struct ca *ca, struct watched *session)
{
    const struct plan_job job = {.build = build, .owner = session};
    struct ca_error error;
    seen_forget(ca);
    if (plan_run_blocking(ca, &job, &error)) {
        schedule(cleaner, session, clock_now_ms() + RETRY_MAX_MS);
        return true;
    }
    note_failure(cleaner, session, &error);
    return !is_error(&error, ERR_HISTORY);
}

/* Returns after IDLE_MS, so that the watch shows what other gateways have cleaned meanwhile. */
static bool clean_due(struct session_cleaner *cleaner, struct ca *ca)
{
    uint64_t began_ms = clock_now_ms();
    cleaner->due_ms = UINT64_MAX;
    for (struct watched *session = hash_table_oldest(&cleaner->sessions); session != NULL;
         session = hash_table_newer(&session->link)) {
        if (session->is_alive)
            continue;
        if (session->due_ms > began_ms || clock_now_ms() > began_ms + IDLE_MS)
            schedule(cleaner, session, session->due_ms);
        else if (!clean(cleaner, ca, session))
            return false;
    }
    return true;
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Returns after an error of the watch, or with CA_OK if the handle must be replaced. */
static enum ca_code follow(struct session_cleaner *cleaner, struct ca *ca, struct ca_watch *watch)
{
    uint64_t checked_ms = clock_now_ms();
    for (bool is_synced = false; !stops(cleaner);) {
        const struct ca_watch_event *event;
        uint64_t now_ms = clock_now_ms();
        uint64_t wait_ms = is_synced ? sub_or_zero(cleaner->due_ms, now_ms) : IDLE_MS;
        enum ca_code code = ca_watch_next(watch, (uint32_t)min_u64(wait_ms, IDLE_MS), &event);
        if (code != CA_OK && code != CA_AGAIN)
            return code;
        if (code == CA_OK)
            is_synced = event->kind == CA_WATCH_SYNCED;
        if (code == CA_OK && event->kind == CA_WATCH_RESET)
            forget_all(cleaner);
        if (code == CA_OK && event->kind == CA_WATCH_CHANGE)
            note_change(cleaner, event->row);
        if (is_synced && clock_now_ms() >= cleaner->due_ms && !clean_due(cleaner, ca))
            break;
        if (now_ms < checked_ms + RETRY_MS)
            continue;
        checked_ms = now_ms;
        if (cluster_handle_is_outdated(&cleaner->handle))
            break;
    }
    return CA_OK;
}

/* Returns how long to pause before the next attempt. */
static uint64_t watch_once(struct session_cleaner *cleaner)
{
    const struct ca_watch_options options = {.prefix = CONSUL_ROOT};
    struct ca *ca = cluster_handle_get(&cleaner->handle);
    struct ca_watch *watch;
    if (ca == NULL || ca_watch_open(ca, &options, &watch) != CA_OK)
        return RETRY_MS;
    bool is_denied = follow(cleaner, ca, watch) != CA_OK && is_error(ca_last_error(ca), ERR_DENIED);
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
    return worker_start(&cleaner->worker, "sessions", run, cleaner);
}

void session_cleaner_stop(struct session_cleaner *cleaner)
{
    __atomic_store_n(&cleaner->stops, true, __ATOMIC_RELAXED);
}

void session_cleaner_close(struct session_cleaner *cleaner)
{
    session_cleaner_stop(cleaner);
    worker_join(&cleaner->worker);
}
