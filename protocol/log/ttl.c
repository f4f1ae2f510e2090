#include "protocol/log/ttl.h"

#include "common/text.h"
#include "protocol/wire.h"

static bool find_header(struct span headers, struct span *text)
{
    struct wire_value map, name, value;
    if (headers.size == 0 || !wire_next(&headers, &map))
        return false;
    while (wire_next(&headers, &name) && wire_next(&headers, &value)) {
        *text = value.bytes;
        if (span_is(name.bytes, TTL_HEADER))
            return true;
    }
    return false;
}

uint64_t ttl_of(const struct change *change)
{
    struct span text;
    uint64_t seconds;
    if (change->key.size == 0 || change->removes || !find_header(change->headers, &text))
        return 0;
    return parse_u64(text, &seconds) && seconds <= TTL_MAX_S ? seconds : 0;
}

const char *ttl_check(const struct change *change)
{
    struct span text;
    if (!find_header(change->headers, &text) || ttl_of(change) > 0)
        return NULL;
    if (change->key.size == 0 || change->removes)
        return "a TTL needs a change that writes a key";
    return "the TTL (header " TTL_HEADER ") must be a whole number of seconds from 1 to 315360000 "
           "(ten years)";
}
