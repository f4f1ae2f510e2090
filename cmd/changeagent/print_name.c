#include "cmd/changeagent/print_name.h"

#include "common/err.h"
#include "common/utf8.h"

/* The characters that cannot be seen: Unicode's controls, separators other than the space, default
 * ignorable code points, the empty Braille pattern and the annotation marks. */
static const struct {
    uint32_t first, last;
} hidden[] = {
    {0x0, 0x1f},        {0x7f, 0xa0},       {0xad, 0xad},     {0x34f, 0x34f},   {0x61c, 0x61c},
    {0x115f, 0x1160},   {0x1680, 0x1680},   {0x17b4, 0x17b5}, {0x180b, 0x180f}, {0x2000, 0x200f},
    {0x2028, 0x202f},   {0x205f, 0x206f},   {0x2800, 0x2800}, {0x3000, 0x3000}, {0x3164, 0x3164},
    {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},   {0xffa0, 0xffa0}, {0xfff0, 0xfffb}, {0x1bca0, 0x1bca3},
    {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff},
};

static bool is_hidden(uint32_t code)
{
    for (size_t i = 0; i < COUNT_OF(hidden) && hidden[i].first <= code; i++)
        if (code <= hidden[i].last)
            return true;
    return false;
}

static uint32_t decode(const uint8_t *at, size_t size)
{
    uint32_t code = size == 1 ? at[0] : at[0] & (0x7fU >> size);
    for (size_t i = 1; i < size; i++)
        code = code << 6 | (at[i] & 0x3fU);
    return code;
}

/* Appends the first character of the text, or its escape. Returns the number of bytes of `text`
 * that were consumed. */
static size_t append_first(struct bytes *out, struct span text)
{
    char escape[16] = "";
    size_t size = utf8_first_size(text);
    if (size == 0)
        snprintf(escape, sizeof escape, "\\x%02x", text.data[0]);
    else if (is_hidden(decode(text.data, size)))
        snprintf(escape, sizeof escape, "\\u{%x}", decode(text.data, size));
    else if (text.data[0] == '"' || text.data[0] == '\\')
        snprintf(escape, sizeof escape, "\\%c", text.data[0]);
    bytes_append_span(out, escape[0] != '\0' ? SPAN_TEXT(escape) : SPAN(text.data, size));
    return size > 0 ? size : 1;
}

static bool needs_quotes(struct span name)
{
    return name.size == 0 || name.data[0] == '"' || name.data[0] == ' ' ||
           name.data[name.size - 1] == ' ' || memmem(name.data, name.size, "  ", 2) != NULL;
}

bool print_name_has_hidden(struct span name)
{
    for (size_t at = 0, size; at < name.size; at += size) {
        size = utf8_first_size(SPAN(name.data + at, name.size - at));
        if (size == 0 || is_hidden(decode(name.data + at, size)))
            return true;
    }
    return false;
}

void print_name_append(struct bytes *out, struct span name)
{
    if (!needs_quotes(name) && !print_name_has_hidden(name)) {
        bytes_append_span(out, name);
        return;
    }
    bytes_append(out, "\"", 1);
    for (size_t at = 0; at < name.size;)
        at += append_first(out, SPAN(name.data + at, name.size - at));
    bytes_append(out, "\"", 1);
}

void print_name(FILE *file, struct span name)
{
    SCOPED(bytes) shown = {0};
    print_name_append(&shown, name);
    fwrite(shown.data, 1, shown.size, file);
}
