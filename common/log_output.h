/* log_output.h - writes log lines to stderr without blocking on a slow reader.
 *
 * stderr is shared with other processes, so its O_NONBLOCK flag is left alone. A line that cannot
 * be written immediately is dropped and counted. The count is reported before the next line that
 * can be written. */
#ifndef COMMON_LOG_OUTPUT_H
#define COMMON_LOG_OUTPUT_H

#include "common/bytes.h"

/* The maximum length of a line is below PIPE_BUF, so writing a line to a pipe is atomic. */
enum { LOG_LINE_MAX = 2048 };

/* Directs the output to `fd` (stderr, except in tests), and chooses a non-blocking way to write to
 * its file type. Until this is called, lines go to stderr and writing may block. */
void log_output_open(int fd);

/* Returns true if the whole line was written. May be called from any thread. */
bool log_output_write(struct span line);

/* Returns the number of lines dropped since the last call. */
uint64_t log_output_take_dropped(void);
void log_output_add_dropped(uint64_t lines);

#endif
