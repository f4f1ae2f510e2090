/* http_reply.h - PURE: the reply to a request: status, headers, body.
 *
 * Every error is {"error":"sentence with advice","code":"E_…","outcome":"none, open or final"}. */
#ifndef GATEWAY_HTTP_HTTP_REPLY_H
#define GATEWAY_HTTP_HTTP_REPLY_H

#include "client/changeagent.h"
#include "common/bytes.h"
#include "common/err.h"
#include "common/json_out.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

enum http_status {
    HTTP_OK = 200,
    HTTP_NO_CONTENT = 204,
    HTTP_MOVED = 301,
    HTTP_NOT_MODIFIED = 304,
    HTTP_REDIRECT = 308,
    HTTP_BAD_REQUEST = 400,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_CONFLICT = 409,
    HTTP_GONE = 410,
    HTTP_PRECONDITION_FAILED = 412,
    HTTP_TOO_LARGE = 413,
    HTTP_URI_TOO_LONG = 414,
    HTTP_UNSUPPORTED_MEDIA_TYPE = 415,
    HTTP_REJECTED = 422,
    HTTP_TOO_MANY_REQUESTS = 429,
    HTTP_HEADERS_TOO_LARGE = 431,
    HTTP_INTERNAL_ERROR = 500,
    HTTP_NOT_IMPLEMENTED = 501,
    HTTP_UNAVAILABLE = 503,
    HTTP_TIMEOUT = 504,
};

/* The headers of a read under /v1/. */
struct consul_headers {
    bool is_read, knows_leader;
    bool is_filtered; /* the listing reaches beyond the token */
    uint64_t index;   /* 0: none */
    uint64_t contact_ms;
};

/* A body that several replies have in common. */
struct http_shared_body {
    uint32_t references; /* atomic */
    struct bytes bytes;
};

/* Zeroed is an empty reply with 200. */
struct http_reply {
    unsigned status; /* 0: 200 */
    struct bytes body;
    struct http_shared_body *shared; /* NULL, or the body, and `body` is empty */
    char type[CHANGE_CTYPE_MAX + 1]; /* of the body; empty: application/json */
    char etag[32], allow[64];        /* empty: none */
    char cursor[CURSOR_TEXT_MAX];    /* of the key that was read; empty: none */
    struct bytes location;           /* a string; empty: none */
    bool is_page;                    /* of our own: may load our script and style */
    bool is_stale;                   /* it was read from a node that knew it may lag */
    uint32_t retry_after;            /* seconds; 0: none */
    struct bytes reason;             /* the sentence of an error; empty for other replies */
    bool is_open;                    /* that error is of a write whose outcome is unknown */
    struct consul_headers consul;
};

void http_reply_close(struct http_reply *reply);

/* Replaces `to` by a copy of `from`. With `shares`, they have one body, which must not change. */
void http_reply_copy(struct http_reply *to, struct http_reply *from, bool shares);

/* Drops a reference to a struct http_shared_body, which may be NULL. */
void http_reply_release(void *shared);

/* Appends to the body. */
void http_reply_add(struct http_reply *reply, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Replaces the reply by an error. The sentence is escaped. */
void http_reply_error(struct http_reply *reply, enum http_status status, enum err err,
                      const char *format, ...) __attribute__((format(printf, 4, 5)));

/* The same for an error of the client library; `is_write`: it may be open. */
void http_reply_client_error(struct http_reply *reply, const struct ca_error *error, bool is_write);

/* Writes the fields of a checkpoint into an object that is open. */
void http_reply_checkpoint_fields(struct json_out *json, const struct ca_checkpoint *checkpoint);

enum http_status http_status_of(const struct ca_error *error);

/* Returns true if the cause may pass by itself, so that a stream should try again. */
bool http_error_is_temporary(const struct ca_error *error);

#endif
