#include "protocol/log/private_mark.h"

#include "protocol/wire.h"

bool private_mark_is_in(struct span headers)
{
    struct wire_value map, name, value;
    if (headers.size == 0 || !wire_next(&headers, &map))
        return false;
    while (wire_next(&headers, &name) && wire_next(&headers, &value))
        if (span_is(name.bytes, PRIVATE_HEADER))
            return span_is(value.bytes, PRIVATE_VALUE);
    return false;
}
