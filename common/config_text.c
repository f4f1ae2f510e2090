#include "common/config_text.h"

#include "common/text.h"
#include "common/utf8.h"

#include <stdio.h>

enum { SECTIONS_MAX = 32 };

struct cleaner {
    struct bytes *out;
    struct config_text_fault *fault;
    unsigned line;
    size_t indentation; /* the indentation of this section's options; 0 before the first option */
    struct {
        struct span name;
        unsigned line;
    } sections[SECTIONS_MAX];
    uint32_t section_count;
};

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static bool fail(struct cleaner *cleaner, struct span name, const char *advice)
{
    struct config_text_fault *fault = cleaner->fault;
    fault->line = cleaner->line;
    size_t size = name.size < sizeof fault->name ? name.size : sizeof fault->name - 1;
    for (size_t at = 0; at < size; at++)
        fault->name[at] = (char)name.data[at];
    fault->name[size] = '\0';
    if (advice != NULL)
        snprintf(fault->advice, sizeof fault->advice, "%s", advice);
    return false;
}

static struct span take_line(struct span *rest)
{
    struct span line = span_take_line(rest);
    while (line.size > 0 && is_blank(line.data[line.size - 1]))
        line.size--;
    return line;
}

static struct span name_of(struct span line)
{
    size_t size = 0;
    while (size < line.size && !is_blank(line.data[size]) && line.data[size] != '=')
        size++;
    return SPAN(line.data, size);
}

static bool take_section(struct cleaner *cleaner, struct span line)
{
    struct span name = name_of(line);
    cleaner->indentation = 0;
    for (uint32_t i = 0; i < cleaner->section_count; i++) {
        if (!span_equal(cleaner->sections[i].name, name))
            continue;
        snprintf(cleaner->fault->advice, sizeof cleaner->fault->advice,
                 "is a duplicate section; move its options to the section at line %u",
                 cleaner->sections[i].line);
        return fail(cleaner, name, NULL);
    }
    if (cleaner->section_count == SECTIONS_MAX)
        return fail(cleaner, name, "exceeds the maximum number of sections");
    cleaner->sections[cleaner->section_count].name = name;
    cleaner->sections[cleaner->section_count++].line = cleaner->line;
    bytes_append_span(cleaner->out, line);
    return true;
}

/* Copies an option line with normalized indentation. Any width is accepted, as long as all options
 * of a section use the same width. */
static bool take_option(struct cleaner *cleaner, struct span line, size_t indentation)
{
    if (cleaner->section_count == 0)
        return fail(cleaner, name_of(line), "is indented, but there is no section above it");
    if (cleaner->indentation == 0)
        cleaner->indentation = indentation;
    if (indentation < cleaner->indentation)
        return fail(cleaner, name_of(line), "is indented less than the line above it");
    bytes_append(cleaner->out, "        ", indentation == cleaner->indentation ? 4 : 8);
    bytes_append_span(cleaner->out, line);
    return true;
}

static bool take(struct cleaner *cleaner, struct span line)
{
    size_t indentation = 0;
    while (indentation < line.size && is_blank(line.data[indentation]))
        indentation++;
    struct span text = SPAN(line.data + indentation, line.size - indentation);
    if (text.size == 0 || text.data[0] == '#')
        return true;
    return indentation == 0 ? take_section(cleaner, text) : take_option(cleaner, text, indentation);
}

static bool is_utf16(struct span text)
{
    return text.size >= 2 && ((text.data[0] == 0xff && text.data[1] == 0xfe) ||
                              (text.data[0] == 0xfe && text.data[1] == 0xff));
}

bool config_text_clean(struct span text, struct bytes *out, uint32_t *count,
                       struct config_text_fault *fault)
{
    struct cleaner cleaner = {.out = out, .fault = fault};
    if (is_utf16(text))
        return fail(&cleaner, (struct span){0}, "is saved as UTF-16; save it as UTF-8");
    if (memchr(text.data, 0, text.size) != NULL)
        return fail(&cleaner, (struct span){0}, "contains a zero byte; is it the right file?");
    if (text.size > 1 && memchr(text.data, '\n', text.size) == NULL &&
        memchr(text.data, '\r', text.size - 1) != NULL)
        return fail(&cleaner, (struct span){0}, "ends its lines with CR; save it with LF or CR LF");
    text = utf8_without_bom(text);
    while (text.size > 0) {
        cleaner.line++;
        if (!take(&cleaner, take_line(&text)))
            return false;
        bytes_append(out, "\n", 1);
    }
    bytes_append(out, "", 1);
    *count = cleaner.section_count;
    return true;
}

bool config_text_is_section(struct span name)
{
    for (struct span rest = SPAN_TEXT(CONFIG_TEXT_SECTIONS); rest.size > 0;)
        if (span_equal(span_take_until(&rest, ' '), name))
            return true;
    return false;
}
