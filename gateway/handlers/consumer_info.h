/* consumer_info.h - GET /consumers and GET /rollout: counts and a page of named consumers. */
#ifndef GATEWAY_HANDLERS_CONSUMER_INFO_H
#define GATEWAY_HANDLERS_CONSUMER_INFO_H

#include "client/operate.h"
#include "gateway/http/http_request.h"

/* Returns true if a token with these `struct rights` may see the consumer. */
bool consumer_info_is_visible(const void *rights, const struct ca_consumer_info *info);

http_step consumer_info_start;

#endif
