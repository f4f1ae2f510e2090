/* change_encode_json.h - PURE: the body of POST /changes as the body of a put. */
#ifndef GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H
#define GATEWAY_HANDLERS_CHANGE_ENCODE_JSON_H

#include "gateway/http/tokens.h"

enum { ENCODE_WRONG_MAX = 512 };

/* Encodes one change, or those of {"changes":[…]}. `rights` may be NULL.
 * ERR_BAD_REQUEST, ERR_LIMIT, ERR_DENIED: `wrong` gets a sentence that names the place. */
MUST_USE enum err change_encode_json(struct span text, const struct rights *rights,
                                     struct bytes *body, char wrong[ENCODE_WRONG_MAX]);

/* Adds a change to a body. Its header http-client names the token; nobody else can set it.
 * ERR_DENIED: the token may not write it. */
MUST_USE enum err change_encode_for(const struct change *change, const struct rights *rights,
                                    struct bytes *body, char wrong[ENCODE_WRONG_MAX]);

#endif
