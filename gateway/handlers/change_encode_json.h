/* change_encode_json.h - PURE: converts the JSON body of POST /changes into the body of a put. */
#ifndef GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H
#define GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H

#include "gateway/http/tokens.h"

enum { ENCODE_WRONG_MAX = 512 };

/* The options that a request applies to each of its changes. In a zeroed struct, no option is
 * set. */
struct encode_options {
    const struct rights *rights; /* NULL if the gateway does not use tokens */
    struct span expect;          /* the encoded conditions, as in struct change_terms */
    uint64_t ttl_s;              /* the TTL for all changes except deletions, or 0 to set no TTL */
    /* For an edit through /value, the user's description of the edit; NULL for other requests. The
     * description replaces the change's message header, and an empty description removes the
     * header. In both cases, the headers that identify the change as a rollback are removed. */
    const struct span *message;
    /* The new value of the header that says whether a change is private (private_mark.h), or NULL
     * to leave that header unchanged. */
    const char *mark;
};

/* Encodes the JSON in `text` as a put, and appends the put to `body`. `text` is either a single
 * change or {"changes":[…]}. The http-client header of each change is set to the name of the token;
 * a value from the client is dropped. On ERR_BAD_REQUEST, ERR_LIMIT or ERR_DENIED, `wrong`
 * describes the error and its location. */
MUST_USE enum err change_encode_json(struct span text, const struct encode_options *options,
                                     struct bytes *body, char wrong[ENCODE_WRONG_MAX]);

/* Appends the key of the first change in `text` to `key`, or nothing if it has none. */
MUST_USE enum err change_encode_first_key(struct span text, struct bytes *key,
                                          char wrong[ENCODE_WRONG_MAX]);

/* Like change_encode_json, but takes a single change as a struct instead of JSON. */
MUST_USE enum err change_encode_one(const struct change *change,
                                    const struct encode_options *options, struct bytes *body,
                                    char wrong[ENCODE_WRONG_MAX]);

/* These functions are for callers that build the put body themselves. change_encode_allow returns
 * ERR_DENIED if the token may not write the change. change_encode_headers applies `options` to the
 * headers of the change, and appends the encoded headers to `out`. It appends nothing if the change
 * is left without headers. */
MUST_USE enum err change_encode_allow(const struct change *change, const struct rights *rights,
                                      char wrong[ENCODE_WRONG_MAX]);
void change_encode_headers(const struct change *change, const struct encode_options *options,
                           struct bytes *out);

#endif
