#include "gateway/change_write.h"

#include "gateway/change_encode_json.h"
#include "gateway/change_query.h"
#include "gateway/read_job.h"
#include "protocol/conditions.h"
#include "protocol/inheritance.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

enum { PARSED_AT_ONCE = 64 << 10, IDEMPOTENCY_KEY_MAX = 128 };

/* ---- the result -------------------------------------------------------------------------------
 */

static void write_result(struct http_request *request, struct ca_result *result)
{
    if (result->error.code != CA_OK) {
        http_request_fail(request, &result->error, true);
        return;
    }
    rights_hide_hash(request->rights, result->cursor);
    http_reply_add(&request->reply,
                   "{\"_id\":%llu,\"_ts\":%llu,\"lastId\":%llu,\"cursor\":\"%s\"}\n",
                   (unsigned long long)result->id, (unsigned long long)result->ts,
                   (unsigned long long)result->last_id, result->cursor);
}

static void on_done(struct put *put)
{
    struct http_request *request = put->owner;
    write_result(request, &put->result);
    bytes_close(&put->body);
    bytes_free(put);
    http_request_resume(request);
}

/* ---- the put ----------------------------------------------------------------------------------
 */

/* The hash of token and key: with the name in its place, others could guess it. */
static bool set_txid(struct http_request *request, struct put *put)
{
    const char *key = http_request_header(request, "Idempotency-Key");
    static const uint8_t nobody[HASH_SIZE];
    uint8_t hash[HASH_SIZE];
    struct hash_state state;
    if (key == NULL)
        return true;
    if (*key == '\0' || strlen(key) > IDEMPOTENCY_KEY_MAX) {
        http_reply_error(&request->reply, HTTP_BAD_REQUEST, ERR_BAD_REQUEST,
                         "Idempotency-Key: must have 1 to %d bytes", IDEMPOTENCY_KEY_MAX);
        return false;
    }
    hash_begin(&state);
    hash_add(&state, SPAN(request->rights != NULL ? request->rights->hash : nobody, HASH_SIZE));
    hash_add_sized(&state, SPAN_TEXT(key));
    hash_end(&state, hash);
    put->is_named = true;
    memcpy(put->txid, hash, sizeof put->txid);
    return true;
}

static struct put *open_put(struct http_request *request)
{
    struct put *put = bytes_zeroed(1, sizeof *put);
    put->done = on_done;
    put->owner = request;
    return put;
}

/* False: the reply says why. */
static bool check_put(struct http_request *request, struct put *put, enum err err,
                      const char *wrong)
{
    bool is_limited = request->rights != NULL && !request->rights->write.all;
    put->needs_inheritance =
        err == ERR_NONE && is_limited && inheritance_is_needed(bytes_span(&put->body));
    if (err == ERR_NONE && set_txid(request, put))
        return true;
    if (err != ERR_NONE)
        http_reply_error(&request->reply,
                         err == ERR_LIMIT    ? HTTP_TOO_LARGE
                         : err == ERR_DENIED ? HTTP_FORBIDDEN
                                             : HTTP_BAD_REQUEST,
                         err, "%s", wrong);
    bytes_close(&put->body);
    bytes_free(put);
    return false;
}

/* NULL: the reply says what is wrong. */
static struct put *encode_body(struct http_request *request)
{
    char wrong[ENCODE_WRONG_MAX];
    struct put *put = open_put(request);
    enum err err =
        change_encode_json(bytes_span(&request->body), request->rights, &put->body, wrong);
    return check_put(request, put, err, wrong) ? put : NULL;
}

static bool encode_large(struct http_request *request, struct reader *reader)
{
    struct put *put = encode_body(request);
    if (put != NULL)
        put_thread_submit(&request->gateway->puts, put);
    return put == NULL;
}

static enum http_next submit(struct http_request *request, struct put *put)
{
    if (put == NULL)
        return HTTP_REPLY;
    request->step = http_request_is_ready;
    http_request_suspend(request);
    put_thread_submit(&request->gateway->puts, put);
    return HTTP_WAITS;
}

/* Other sites can have a browser send a form or text unasked, but not this type. */
static bool is_json(const char *type)
{
    static const char json[] = "application/json";
    size_t size = strlen(json);
    return type != NULL && strncasecmp(type, json, size) == 0 &&
           (type[size] == '\0' || type[size] == ';' || type[size] == ' ');
}

enum http_next changes_write_start(struct http_request *request)
{
    if (!is_json(http_request_header(request, "Content-Type"))) {
        http_reply_error(&request->reply, HTTP_UNSUPPORTED_MEDIA_TYPE, ERR_BAD_REQUEST,
                         "Content-Type: must be application/json; with curl add -H 'Content-Type: "
                         "application/json'");
        return HTTP_REPLY;
    }
    if (request->body.size > PARSED_AT_ONCE)
        return read_job_submit(request, encode_large);
    return submit(request, encode_body(request));
}

/* ---- keys --------------------------------------------------------------------------------------
 */

/* The id of `"17"`. False: it is something else. */
static bool read_etag(const char *text, uint64_t *id)
{
    *id = 0;
    if (*text++ != '"' || !isdigit((unsigned char)*text))
        return false;
    for (; isdigit((unsigned char)*text); text++)
        if (__builtin_mul_overflow(*id, 10, id) ||
            __builtin_add_overflow(*id, (uint64_t)(*text - '0'), id))
            return false;
    return strcmp(text, "\"") == 0 && *id > 0;
}

/* Encodes If-Match: "ID", and If-None-Match: *. False: the reply says what is wrong. */
static bool read_condition(struct http_request *request, struct bytes *expect)
{
    const char *match = http_request_header(request, "If-Match");
    const char *none = http_request_header(request, "If-None-Match");
    struct condition condition = {.name = request->params.key};
    if (match == NULL && none == NULL)
        return true;
    if ((match != NULL && (none != NULL || !read_etag(match, &condition.id))) ||
        (none != NULL && strcmp(none, "*") != 0)) {
        http_reply_error(&request->reply, HTTP_BAD_REQUEST, ERR_BAD_REQUEST,
                         "If-Match: give the ETag of GET, as in If-Match: \"17\"; or "
                         "If-None-Match: * for a key that must be new");
        return false;
    }
    conditions_encode_begin(expect, 1);
    conditions_encode(expect, &condition);
    return true;
}

enum http_next key_write_start(struct http_request *request)
{
    const char *type = http_request_header(request, "Content-Type");
    bool removes = request->route->name == ROUTE_key_delete;
    SCOPED(bytes) expect = {0};
    char wrong[ENCODE_WRONG_MAX];
    struct change change = {
        .has_key = true,
        .removes = removes,
        .key = request->params.key,
        .tags = request->params.lists[0],
        .ctype = type != NULL && !removes ? SPAN_TEXT(type) : (struct span){0},
        .data = removes ? (struct span){0} : bytes_span(&request->body),
    };
    if (!read_condition(request, &expect))
        return HTTP_REPLY;
    struct change_terms terms = {.expect = bytes_span(&expect)};
    struct put *put = open_put(request);
    change_body_begin_on(&put->body, &terms, 1);
    enum err err = change_encode_for(&change, request->rights, &put->body, wrong);
    return submit(request, check_put(request, put, err, wrong) ? put : NULL);
}
