/* put_json.h - the body of a request to a validator.
 *
 *   {"cluster":"…","txid":"…","writer":"…","changes":[{…}]}
 *
 * It has only those changes that the validator is concerned with, as change_json.h writes them. */
#ifndef VALIDATOR_PUT_JSON_H
#define VALIDATOR_PUT_JSON_H

#include "protocol/log/change.h"
#include "protocol/message.h"

/* True if a validator of this tag or path is asked about the change. */
bool put_json_includes(const struct change *change, struct span tag);

/* Appends the body. An empty `tag` stands for all changes. */
void put_json_write(const uint8_t cluster[CLUSTER_ID_SIZE], struct span record, struct span tag,
                    struct bytes *out);

#endif
