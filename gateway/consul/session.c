#include "gateway/consul/session.h"

#include "common/clock.h"
#include "common/string_table.h"
#include "common/text.h"
#include "gateway/consul/layout.h"
#include "gateway/consul/plan_run.h"
#include "gateway/consul/query.h"
#include "gateway/consul/session_plan.h"
#include "gateway/consul/session_record.h"
#include "gateway/consul/consul_wire.h"

#include <ctype.h>
#include <stdio.h>

enum { PAGE_KEYS = 10000 };

/* The state of a request that creates, renews or destroys a session. */
struct call {
    char id[CONSUL_ID_SIZE + 1], alive[CONSUL_NAME_MAX];
    struct bytes record;            /* for create: the record to store */
    const struct plan_key *renewed; /* for renew: the session record, as most recently read */
    bool has_ended; /* for destroy: the session has ended, and only its cleanup remains */
};

static void call_free(struct call *call)
{
    bytes_close(&call->record);
    bytes_free(call);
}

/* Copies the session ID from the path into `id` in lowercase, and returns `id`. The ID must have
 * been validated. */
static const char *path_id(const struct http_request *request, char id[CONSUL_ID_SIZE + 1])
{
    for (size_t at = 0; at <= CONSUL_ID_SIZE; at++)
        id[at] = (char)tolower(request->consul.key.data[at]);
    return id;
}

/* Sets an error reply and returns false if the session ID is missing or invalid. */
static bool check_id(struct http_request *request)
{
    if (request->consul.key.size == 0)
        consul_wire_fail(request, HTTP_BAD_REQUEST, "Missing session");
    else if (!consul_id_is_valid(request->consul.key))
        consul_wire_fail(request, HTTP_INTERNAL_ERROR,
                         "invalid session ID: it must be a UUID of 36 characters");
    return request->reply.status == 0;
}

static bool check_writer(struct http_request *request)
{
    const struct rights *rights = request->rights;
    if (rights == NULL || terms_allow_any(&rights->write) || rights->write_keys.list.count > 0)
        return true;
    http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                     "the token %s may not write anything, so it cannot have sessions",
                     rights->name);
    return false;
}

/* Starts a job (plan_run.h) that updates the session whose ID is in the request path. Jobs for the
 * same session run in order. */
static enum http_next start_job(struct http_request *request, struct plan_job job)
{
    if (!check_id(request) || !check_writer(request))
        return HTTP_REPLY;
    struct call *call = bytes_zeroed(1, sizeof *call);
    job.owner = call;
    job.turn = SPAN_TEXT(consul_alive_key(SPAN_TEXT(path_id(request, call->id)), call->alive));
    return plan_run_start(request, &job);
}

/* ---- create ---------------------------------------------------------------------------------- */

/* Generates a random UUID (version 4 of RFC 9562). */
static void draw_id(char id[CONSUL_ID_SIZE + 1])
{
    uint8_t random[16];
    char hex[2 * sizeof random + 1];
    random_fill(random, sizeof random);
    random[6] = (random[6] & 0x0f) | 0x40;
    random[8] = (random[8] & 0x3f) | 0x80;
    hex_encode(random, sizeof random, hex);
    snprintf(id, CONSUL_ID_SIZE + 1, "%.8s-%.4s-%.4s-%.4s-%.12s", hex, hex + 8, hex + 12, hex + 16,
             hex + 20);
}

static enum err build_create(struct plan *plan, void *owner)
{
    const struct call *call = owner;
    session_plan_create(plan, SPAN_TEXT(call->id), bytes_span(&call->record));
    return ERR_NONE;
}

static void finish_create(struct http_request *request, const struct plan *plan, void *owner)
{
    struct call *call = owner;
    if (plan != NULL)
        http_reply_add(&request->reply, "{\"ID\":\"%s\"}", call->id);
    call_free(call);
}

static enum http_next reject_settings(struct http_request *request, enum err err, const char *wrong)
{
    if (err == ERR_UNSUPPORTED)
        return consul_wire_unsupported(request, wrong);
    http_reply_error(&request->reply,
                     err == ERR_BAD_REQUEST ? HTTP_BAD_REQUEST
                     : err == ERR_LIMIT     ? HTTP_TOO_LARGE
                                            : HTTP_INTERNAL_ERROR,
                     err, "%s", wrong);
    return HTTP_REPLY;
}

enum http_next consul_session_create_start(struct http_request *request)
{
    char wrong[SESSION_WRONG_MAX];
    struct bytes record = {0};
    if (!check_writer(request))
        return HTTP_REPLY;
    enum err err = session_record_encode(bytes_span(&request->body), request->gateway->consul_node,
                                         request->rights, &record, wrong);
    if (err != ERR_NONE)
        return reject_settings(request, err, wrong);
    struct call *call = bytes_zeroed(1, sizeof *call);
    call->record = record;
    draw_id(call->id);
    return plan_run_start(
        request, &(struct plan_job){.build = build_create, .finish = finish_create, .owner = call});
}

/* ---- renew ----------------------------------------------------------------------------------- */

static enum err build_renew(struct plan *plan, void *owner)
{
    struct call *call = owner;
    return session_plan_renew(plan, SPAN_TEXT(call->id), &call->renewed);
}

static void finish_renew(struct http_request *request, const struct plan *plan, void *owner)
{
    struct call *call = owner;
    struct json_out json = {.to = &request->reply.body};
    if (plan != NULL && call->renewed != NULL) {
        json_out_begin(&json, NULL, '[');
        session_record_write(&json, SPAN_TEXT(call->id), call->renewed->value.data,
                             call->renewed->id);
        json_out_end(&json, ']');
    } else if (plan != NULL) {
        consul_wire_fail(request, HTTP_NOT_FOUND, "Session id '%s' not found",
                         (const char *)request->consul.key.data);
    }
    call_free(call);
}

enum http_next consul_session_renew_start(struct http_request *request)
{
    return start_job(request, (struct plan_job){.build = build_renew, .finish = finish_renew});
}

/* ---- destroy --------------------------------------------------------------------------------- */

static enum err build_destroy(struct plan *plan, void *owner)
{
    const struct call *call = owner;
    return call->has_ended ? session_plan_clean(plan, SPAN_TEXT(call->id))
                           : session_plan_destroy(plan, SPAN_TEXT(call->id));
}

static void advance_destroy(const struct plan *plan, void *owner)
{
    struct call *call = owner;
    call->has_ended = true;
}

static void finish_destroy(struct http_request *request, const struct plan *plan, void *owner)
{
    if (plan != NULL)
        consul_wire_flag(request, true);
    call_free(owner);
}

enum http_next consul_session_destroy_start(struct http_request *request)
{
    const struct plan_job job = {
        .build = build_destroy, .advance = advance_destroy, .finish = finish_destroy};
    return start_job(request, job);
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* The state of a request that lists sessions. A session that has ended is not shown, because some
 * of its locks may already have been released. */
struct listing {
    struct http_request *request;
    struct json_out json;
    struct string_table alive;
    const char *only_id; /* the session to show, or empty to show all sessions */
};

typedef void listing_visit(struct listing *listing, struct span id, const struct ca_row *row);

static void listing_close(struct listing *listing)
{
    string_table_close(&listing->alive);
}

static bool is_too_large(const struct listing *listing)
{
    return listing->request->reply.body.size > PLAN_BYTES_MAX;
}

static void note_alive(struct listing *listing, struct span id, const struct ca_row *row)
{
    string_table_add(&listing->alive, id);
}

static void show_session(struct listing *listing, struct span id, const struct ca_row *row)
{
    const struct http_request *request = listing->request;
    if (string_table_find(&listing->alive, id) != STRING_TABLE_NONE &&
        session_record_allows(SPAN_OF(row->data), request->rights) &&
        (request->route->name != ROUTE_consul_session_node ||
         session_record_has_node(SPAN_OF(row->data), request->consul.key)))
        session_record_write(&listing->json, id, SPAN_OF(row->data), row->id);
}

static enum ca_code walk(struct listing *listing, struct ca *ca, struct ca_point *at,
                         const char *folder, listing_visit *visit)
{
    SCOPED(bytes) after = {0};
    char prefix[CONSUL_NAME_MAX];
    struct ca_scan scan = {.prefix = prefix, .limit = PAGE_KEYS};
    snprintf(prefix, sizeof prefix, "%s%s", folder, listing->only_id);
    for (struct ca_page_info info = {0}; !info.at_end && !is_too_large(listing);) {
        struct ca_page *page;
        enum ca_code code = ca_scan_at(ca, &scan, at, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++) {
            const struct ca_row *row = ca_page_row(page, i);
            struct span key = SPAN_OF(row->key);
            visit(listing, SPAN(key.data + strlen(folder), key.size - strlen(folder)), row);
        }
        ca_page_info(page, &info);
        bytes_clear(&after);
        bytes_append_string(&after, SPAN(info.next_key, info.next_key_size));
        scan.after = (const char *)after.data;
        scan.after_size = info.next_key_size;
        ca_page_close(page);
    }
    return CA_OK;
}

static enum ca_code read_sessions(struct http_request *request, struct ca *ca, struct ca_point *at)
{
    char id[CONSUL_ID_SIZE + 1];
    SCOPED(listing)
    listing = {
        .request = request,
        .json.to = &request->reply.body,
        .only_id = request->route->name == ROUTE_consul_session_info ? path_id(request, id) : "",
    };
    random_fill(listing.alive.key, sizeof listing.alive.key);
    json_out_begin(&listing.json, NULL, '[');
    enum ca_code code = walk(&listing, ca, at, CONSUL_ALIVE_PREFIX, note_alive);
    if (code == CA_OK && listing.alive.count > 0)
        code = walk(&listing, ca, at, CONSUL_SESSION_PREFIX, show_session);
    json_out_end(&listing.json, ']');
    if (is_too_large(&listing))
        http_reply_error(&request->reply, HTTP_TOO_LARGE, ERR_LIMIT,
                         "the list of sessions exceeds 64 MiB; read them by ID");
    return code;
}

enum http_next consul_session_read_start(struct http_request *request)
{
    const struct consul_query query = {.keys = {SPAN_TEXT(CONSUL_SESSION_PREFIX), true},
                                       .read = read_sessions};
    if (request->route->name == ROUTE_consul_session_info && !check_id(request))
        return HTTP_REPLY;
    if (request->route->name == ROUTE_consul_session_node && request->consul.key.size == 0)
        return consul_wire_fail(request, HTTP_BAD_REQUEST, "Missing node name");
    return consul_query_start(request, &query);
}
