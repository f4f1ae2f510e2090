/* consumer_info.h - GET /consumers and GET /rollout: list the named consumers page by page, and
 * count how many are up to date, behind or failed. */
#ifndef GATEWAY_HANDLERS_CONSUMER_INFO_H
#define GATEWAY_HANDLERS_CONSUMER_INFO_H

#include "client/operate.h"
#include "gateway/http/http_request.h"

/* Returns true if a token may see the consumer. `rights` points to the token's `struct rights`. */
bool consumer_info_is_visible(const void *rights, const struct ca_consumer_info *info);

/* Returns true for a visible watcher that is not a signer. `rights` may be NULL. */
bool consumer_info_is_machine(const void *rights, const struct ca_consumer_info *info);

http_step consumer_info_start;

#endif
