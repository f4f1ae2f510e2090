#include "cmd/changeagent/sync/consumer_name.h"

#include "common/hash.h"
#include "common/text.h"
#include "protocol/tables/consumers.h"

#include <inttypes.h>
#include <stdio.h>

enum { CHECKSUM_SIZE = sizeof "-01234567" };

bool consumer_name_adapt(const char *given, bool is_default, const char *certificate,
                         char name[CONSUMER_NAME_SIZE])
{
    struct span rest = SPAN_TEXT(given), service = span_take_until(&rest, '.');
    const char *full_host = (const char *)rest.data;
    struct span host = span_take_until(&rest, '.');
    struct span own = SPAN_TEXT(certificate), group = span_take_until(&own, '.');
    struct span own_host = own.size > 0 ? span_take_until(&own, '.') : group;
    bool is_shared = !span_equal(host, own_host);
    if (consumers_is_owned(SPAN_TEXT(given), SPAN_TEXT(certificate)) ||
        (is_shared && (!is_default || host.size == 0)))
        return false;
    if (!is_shared && span_equal(service, group))
        return span_to_string(name, CONSUMER_NAME_SIZE, SPAN_TEXT(certificate));
    int size =
        snprintf(name, CONSUMER_NAME_SIZE, "%s.%s%s%.*s", certificate, is_shared ? full_host : "",
                 is_shared ? "." : "", (int)service.size, (const char *)service.data);
    if (size >= CONSUMER_NAME_SIZE)
        snprintf(name + CONSUMER_NAME_SIZE - CHECKSUM_SIZE, CHECKSUM_SIZE, "-%08" PRIx32,
                 hash_crc32c(0, is_shared ? SPAN_TEXT(given) : service));
    return true;
}
