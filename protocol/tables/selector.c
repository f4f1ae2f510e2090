#include "protocol/tables/selector.h"

#include "protocol/log/filter.h"
#include "protocol/log/terms.h"

enum { PREFIX_MARK = 1 };

static struct span stored(const void *from)
{
    return SPAN(from, strnlen(from, SELECTOR_SIZE));
}

bool selector_is_prefix(struct span selector, struct span *prefix)
{
    if (selector.size == 0 || selector.data[0] != PREFIX_MARK)
        return false;
    *prefix = SPAN(selector.data + 1, selector.size - 1);
    return true;
}

bool selector_matches(struct span selector, const struct change *change)
{
    struct span prefix;
    if (selector_is_prefix(selector, &prefix))
        return span_starts_with(change->key, prefix);
    for (uint32_t i = 0; i < change->tags.count; i++)
        if (filter_term_matches(selector, change->tags.at[i]))
            return true;
    return selector.size == 0;
}

enum err selector_parse_prefix(const struct wire_value *value, void *to)
{
    char *selector = to;
    const char *reason;
    TRY(table_parse_text(value, selector + 1, SELECTOR_PREFIX_MAX));
    selector[0] = value->bytes.size > 0 ? PREFIX_MARK : 0;
    bool is_valid = value->bytes.size == 0 || key_prefix_check(value->bytes, &reason);
    return is_valid ? ERR_NONE : ERR_BAD_REQUEST;
}

void selector_encode_tag(const void *from, struct bytes *out)
{
    wire_pack_text(out, selector_has_prefix(from) ? SPAN_TEXT("") : stored(from));
}

void selector_encode_prefix(const void *from, struct bytes *out)
{
    struct span prefix;
    wire_pack_text(out, selector_is_prefix(stored(from), &prefix) ? prefix : SPAN_TEXT(""));
}

bool selector_has_prefix(const void *from)
{
    struct span prefix;
    return selector_is_prefix(stored(from), &prefix);
}
