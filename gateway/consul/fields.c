#include "gateway/consul/fields.h"

#include "common/err.h"
#include "common/text.h"

#include <strings.h>

enum { ESCAPE_SIZE = 6 }; /* the length of an escape such as \u0041 */

static bool equals_in_any_case(struct span text, const char *name)
{
    return text.size == strlen(name) && strncasecmp((const char *)text.data, name, text.size) == 0;
}

static bool is_named(struct span quoted, const char *name)
{
    struct span text = SPAN(quoted.data + 1, quoted.size - 2);
    SCOPED(bytes) decoded = {0};
    if (text.size > ESCAPE_SIZE * strlen(name) || memchr(text.data, '\\', text.size) == NULL)
        return equals_in_any_case(text, name);
    return json_decode_text(quoted, &decoded) && equals_in_any_case(bytes_span(&decoded), name);
}

struct span consul_first_value(struct span body, struct json_fault *fault)
{
    struct json_fault again;
    if (json_check(body, fault))
        return json_trim(body);
    body.size = min_u64(body.size, fault->at);
    return json_check(body, &again) ? json_trim(body) : (struct span){0};
}

struct span consul_field(struct span object, const char *name)
{
    struct span found = {0}, quoted, value;
    if (!span_starts_with(object, SPAN_TEXT("{")))
        return found;
    while (json_next_member(&object, &quoted, &value))
        if (is_named(quoted, name) && !span_is(value, "null"))
            found = value;
    return found;
}

bool consul_field_text(struct span object, const char *name, struct bytes *text)
{
    struct span value = consul_field(object, name);
    return value.size == 0 || (value.data[0] == '"' && json_decode_text(value, text));
}

bool consul_field_number(struct span object, const char *name, uint64_t *number)
{
    struct span value = consul_field(object, name);
    return value.size == 0 || parse_u64(value, number);
}
