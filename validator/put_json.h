/* put_json.h - the body of a request to a validator.
 *
 *   {"cluster":"…","txid":"…","writer":"…","changes":[{…}]}
 *
 * The body contains only the changes that match the validator's selector, in the format of
 * change_json.h. */
#ifndef VALIDATOR_PUT_JSON_H
#define VALIDATOR_PUT_JSON_H

#include "protocol/log/change.h"
#include "protocol/message_limits.h"

/* Appends the body, with the changes that match `selector` (protocol/tables/selector.h). */
void put_json_write(const uint8_t cluster[CLUSTER_ID_SIZE], struct span record,
                    struct span selector, struct bytes *out);

#endif
