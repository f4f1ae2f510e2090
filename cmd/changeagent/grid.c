#include "cmd/changeagent/grid.h"

#include "cmd/changeagent/print_name.h"
#include "client/program/print_text.h"
#include "common/err.h"
#include "common/text.h"
#include "common/time_text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

/* In `pending`, a tab ends a cell and a newline ends a row. This is unambiguous, because the output
 * of print_text_append contains neither character. */
enum { GAP = 2, FORMATTED_MAX = 2048, PENDING_BYTES_MAX = 1 << 20 };

static void print_row(const struct grid *grid, struct span row)
{
    FILE *file = grid->file != NULL ? grid->file : stdout;
    const char *alignment = grid->alignment != NULL ? grid->alignment : "";
    size_t spaces = 0; /* pending padding, printed only if more text follows in the row */
    for (size_t column = 0; row.size > 0; column++) {
        const uint8_t *tab = memchr(row.data, '\t', row.size);
        struct span cell = SPAN(row.data, tab != NULL ? (size_t)(tab - row.data) : row.size);
        size_t padding = tab != NULL ? grid->widths[column] - print_text_width(cell) : 0;
        bool is_right = column < strlen(alignment) && alignment[column] == 'r';
        spaces += is_right ? padding : 0;
        if (cell.size > 0) {
            fprintf(file, "%*s%.*s", (int)spaces, "", (int)cell.size, (const char *)cell.data);
            spaces = 0;
        }
        spaces += GAP + (is_right ? 0 : padding);
        size_t used = cell.size + (tab != NULL ? 1 : 0);
        row = SPAN(row.data + used, row.size - used);
    }
    fputc('\n', file);
}

void grid_heading(struct grid *grid, const char *cells)
{
    for (struct span rest = SPAN_TEXT(cells); rest.size > 0;)
        grid_span(grid, span_take_until(&rest, '\t'));
    grid_end_row(grid);
}

void grid_span(struct grid *grid, struct span text)
{
    assert(grid->column < GRID_COLUMNS_MAX);
    size_t *width = &grid->widths[grid->column++];
    *width = max_u64(*width, print_text_width(text));
    print_text_append(&grid->pending, text, SIZE_MAX);
    bytes_append(&grid->pending, "\t", 1);
}

void grid_text(struct grid *grid, const char *text)
{
    grid_span(grid, SPAN_TEXT(text));
}

void grid_name(struct grid *grid, struct span name)
{
    SCOPED(bytes) shown = {0};
    print_name_append(&shown, name);
    grid_span(grid, bytes_span(&shown));
}

void grid_number(struct grid *grid, uint64_t number)
{
    grid_format(grid, "%" PRIu64, number);
}

void grid_time(struct grid *grid, uint64_t ns)
{
    char text[TIME_TEXT_SIZE];
    time_text(ns, text);
    grid_format(grid, "%.19sZ", text);
}

void grid_format(struct grid *grid, const char *format, ...)
{
    char text[FORMATTED_MAX];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    grid_text(grid, text);
}

void grid_end_row(struct grid *grid)
{
    bytes_append(&grid->pending, "\n", 1);
    grid->column = 0;
    if (grid->pending.size > PENDING_BYTES_MAX)
        grid_flush(grid);
}

void grid_remark(struct grid *grid, const char *format, ...)
{
    char text[FORMATTED_MAX];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    print_text_append(&grid->pending, SPAN_TEXT(text), SIZE_MAX);
    grid_end_row(grid);
}

void grid_flush(struct grid *grid)
{
    for (struct span rest = bytes_span(&grid->pending); rest.size > 0;)
        print_row(grid, span_take_line(&rest));
    bytes_close(&grid->pending);
}
