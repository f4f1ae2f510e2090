/* put_json.h - the body of a request to a validator.
 *
 *   {"cluster":"…","txid":"…","writer":"…","changes":[{…}]}
 *
 * It has only those changes that the validator is concerned with, as change_json.h writes them. */
#ifndef VALIDATOR_PUT_JSON_H
#define VALIDATOR_PUT_JSON_H

#include "protocol/log/change.h"
#include "protocol/message_limits.h"

/* Appends the body, with the changes that match `selector` (protocol/tables/selector.h). */
void put_json_write(const uint8_t cluster[CLUSTER_ID_SIZE], struct span record,
                    struct span selector, struct bytes *out);

#endif
