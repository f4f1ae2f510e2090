#include "cmd/changeagent/print_text.h"

#include "common/utf8.h"

#include <stdarg.h>

enum { MESSAGE_MAX = 1024 };

static bool is_control(const uint8_t *at, size_t size)
{
    return *at < ' ' || *at == 0x7f || (size == 2 && *at == 0xc2 && at[1] < 0xa0);
}

/* Takes the first character of the rest, and gives what stands for it. */
static struct span take_character(struct span *rest)
{
    size_t size = utf8_first_size(*rest), step = size > 0 ? size : 1;
    struct span shown = SPAN(rest->data, size);
    *rest = SPAN(rest->data + step, rest->size - step);
    return size == 0 || is_control(shown.data, size) ? SPAN(".", 1) : shown;
}

uint32_t print_text(FILE *file, struct span text, size_t max)
{
    struct span rest = text;
    uint32_t count = 0;
    while (rest.size > 0) {
        struct span shown = take_character(&rest);
        if (text.size - rest.size > max)
            break;
        fwrite(shown.data, 1, shown.size, file);
        count++;
    }
    return count;
}

void print_escaped(FILE *file, struct span text)
{
    while (text.size > 0) {
        const uint8_t *at = text.data;
        struct span shown = take_character(&text);
        if (shown.data == at || *at == '\t')
            fwrite(at, 1, (size_t)(text.data - at), file);
        else
            for (; at < text.data; at++)
                fprintf(file, "\\x%02x", *at);
    }
}

void print_cell(const char *text, uint32_t width)
{
    uint32_t count = print_text(stdout, SPAN_TEXT(text), SIZE_MAX);
    printf("%*s", count < width ? (int)(width - count) : 0, "");
}

void print_text_clean(char *text)
{
    for (struct span rest = SPAN_TEXT(text); rest.size > 0;) {
        struct span shown = take_character(&rest);
        memmove(text, shown.data, shown.size);
        text += shown.size;
    }
    *text = '\0';
}

void print_stderr(const char *format, ...)
{
    char text[MESSAGE_MAX];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    print_text_clean(text);
    fprintf(stderr, "changeagent: %s\n", text);
}
