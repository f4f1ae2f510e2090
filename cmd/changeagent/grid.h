/* grid.h - prints a table with columns that are as wide as their widest cell.
 *
 * Rows are collected until grid_flush. A table may be flushed repeatedly; its columns may widen
 * between flushes, but never shrink. Text is sanitized for display (see print_text.h), and its
 * width is measured in terminal cells. */
#ifndef CMD_CHANGEAGENT_GRID_H
#define CMD_CHANGEAGENT_GRID_H

#include "common/bytes.h"

#include <stdio.h>

enum { GRID_COLUMNS_MAX = 10 };

/* A zeroed struct is an empty table that prints to stdout. The first row may be a heading. */
struct grid {
    FILE *file; /* the output stream, or NULL for stdout */
    /* One letter per column: 'l' aligns left, 'r' right. Columns without a letter align left. */
    const char *alignment;
    size_t widths[GRID_COLUMNS_MAX]; /* may be preset to minimum widths */
    struct bytes pending;
    size_t column; /* the column of the next cell */
};

/* Adds a row whose cells are separated by tabs in `cells`. */
void grid_heading(struct grid *grid, const char *cells);

/* Each of these functions adds a cell to the current row. grid_time shows whole seconds. */
void grid_span(struct grid *grid, struct span text);
void grid_text(struct grid *grid, const char *text);
void grid_name(struct grid *grid, struct span name); /* see print_name.h */
void grid_number(struct grid *grid, uint64_t number);
void grid_time(struct grid *grid, uint64_t ns);
void grid_format(struct grid *grid, const char *format, ...) __attribute__((format(printf, 2, 3)));
void grid_end_row(struct grid *grid);

/* Ends the current row with text that does not affect the column widths and may span the remaining
 * columns. */
void grid_remark(struct grid *grid, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints the rows that were added since the last call, and frees their memory. */
void grid_flush(struct grid *grid);

#endif
