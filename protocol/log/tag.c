#include "protocol/log/tag.h"

#include "common/utf8.h"

static bool fail(const char **reason, const char *why)
{
    *reason = why;
    return false;
}

/* The control characters are U+0000 to U+001F, U+007F, and U+0080 to U+009F. UTF-8 encodes the last
 * range as c2 80 to c2 9f. */
static bool has_control_character(struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] == 127 ||
            (text.data[i] == 0xc2 && i + 1 < text.size && text.data[i + 1] < 0xa0))
            return true;
    return false;
}

bool tag_check(struct span tag, const char **reason)
{
    if (tag.size == 0)
        return fail(reason, "a tag must have at least one byte");
    if (tag.size > TAG_BYTES_MAX)
        return fail(reason, "a tag must have at most 256 bytes");
    if (!utf8_is_valid(tag))
        return fail(reason, "a tag must be valid UTF-8");
    if (has_control_character(tag))
        return fail(reason,
                    "a tag must not contain control characters, such as the CR of a Windows file");
    return true;
}

bool tag_check_term(struct span term, const char **reason)
{
    const uint8_t *star = term.size > 0 ? memchr(term.data, '*', term.size) : NULL;
    if (star != NULL &&
        (star != term.data + term.size - 1 || term.size < 3 || term.data[term.size - 2] != '/'))
        return fail(reason, "* is allowed only at the end, after a slash: PATH/*");
    return tag_check(term, reason);
}
