/* change_encode_json.h - PURE: the body of POST /changes as the body of a put. */
#ifndef GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H
#define GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H

#include "gateway/http/tokens.h"

enum { ENCODE_WRONG_MAX = 512 };

/* What a request adds to its changes. Zeroed adds nothing. */
struct encode_options {
    const struct rights *rights; /* NULL: there are no tokens */
    struct span expect;          /* as in struct change_terms */
    uint64_t ttl_s;              /* for the changes that are not deletions; 0: none */
    /* Of an edit, else NULL. It replaces the message in the headers, or removes it if it is empty.
     * The mark of a rollback is removed. */
    const struct span *message;
    const char *mark; /* replaces the value of the header of private_mark.h, unless it is NULL */
};

/* Appends the body for one change, or for those of {"changes":[…]}. The header http-client of each
 * change names the token; nobody else can set it.
 * ERR_BAD_REQUEST, ERR_LIMIT, ERR_DENIED: `wrong` gets a sentence that names the place. */
MUST_USE enum err change_encode_json(struct span text, const struct encode_options *options,
                                     struct bytes *body, char wrong[ENCODE_WRONG_MAX]);

/* The same for a change that is not JSON. */
MUST_USE enum err change_encode_one(const struct change *change,
                                    const struct encode_options *options, struct bytes *body,
                                    char wrong[ENCODE_WRONG_MAX]);

/* Two steps of the above, for a caller that builds the body itself. The first returns ERR_DENIED if
 * the token may not write the change. The second appends the headers with which it is written, or
 * nothing if there are none. */
MUST_USE enum err change_encode_allow(const struct change *change, const struct rights *rights,
                                      char wrong[ENCODE_WRONG_MAX]);
void change_encode_headers(const struct change *change, const struct encode_options *options,
                           struct bytes *out);

#endif
