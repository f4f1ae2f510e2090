#include "common/utf8.h"

static inline size_t first_size(const uint8_t *at, const uint8_t *end)
{
    uint8_t c = *at;
    if (c < 0x80)
        return 1;
    size_t size = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : 2;
    uint8_t low = c == 0xe0 ? 0xa0 : c == 0xf0 ? 0x90 : 0x80;
    uint8_t high = c == 0xed ? 0x9f : c == 0xf4 ? 0x8f : 0xbf;
    if (c < 0xc2 || c > 0xf4 || (size_t)(end - at) < size || at[1] < low || at[1] > high)
        return 0;
    for (size_t i = 2; i < size; i++)
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    return size;
}

size_t utf8_first_size(struct span text)
{
    return text.size > 0 ? first_size(text.data, text.data + text.size) : 0;
}

bool utf8_is_valid(struct span text)
{
    if (text.size == 0) /* text.data may be NULL, and arithmetic on NULL is undefined */
        return true;
    const uint8_t *at = text.data, *end = at + text.size;
    while (at < end) {
        if (end - at >= 8 && (load_u64(at) & 0x8080808080808080u) == 0) {
            at += 8; /* all eight bytes are ASCII */
            continue;
        }
        size_t size = first_size(at, end);
        if (size == 0)
            return false;
        at += size;
    }
    return true;
}

struct span utf8_valid_start(struct span text)
{
    size_t size = 0, step = 1;
    while (size < text.size && step > 0) {
        step = first_size(text.data + size, text.data + text.size);
        size += step;
    }
    return SPAN(text.data, size);
}

static bool is_control(const uint8_t *at, size_t size)
{
    return *at < ' ' || *at == 0x7f || (size == 2 && *at == 0xc2 && at[1] < 0xa0);
}

struct span utf8_take_printable(struct span *rest)
{
    size_t size = utf8_first_size(*rest), step = size > 0 ? size : 1;
    struct span shown = SPAN(rest->data, size);
    *rest = SPAN(rest->data + step, rest->size - step);
    return size == 0 || is_control(shown.data, size) ? SPAN(".", 1) : shown;
}

void utf8_clean(char *text)
{
    for (struct span rest = SPAN_TEXT(text); rest.size > 0;) {
        struct span shown = utf8_take_printable(&rest);
        memmove(text, shown.data, shown.size);
        text += shown.size;
    }
    *text = '\0';
}

void utf8_append(struct bytes *out, uint32_t code)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    uint8_t text[4] = {(uint8_t)(lead[more] | code >> 6 * more)};
    for (int i = 1; i <= more; i++)
        text[i] = (uint8_t)(0x80 | (code >> 6 * (more - i) & 0x3f));
    bytes_append(out, text, (size_t)more + 1);
}

struct span utf8_without_bom(struct span text)
{
    return span_starts_with(text, SPAN_TEXT("\xef\xbb\xbf")) ? SPAN(text.data + 3, text.size - 3)
                                                             : text;
}
