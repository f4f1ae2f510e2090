/* line_reader.h - splits the input from a descriptor into lines, and returns each line as soon as
 * it is complete.
 *
 * The caller waits for the descriptor to become readable, and can serve other descriptors
 * meanwhile. A line over the size limit is counted, but its content is discarded. */
#ifndef CMD_CHANGEAGENT_DATA_LINE_READER_H
#define CMD_CHANGEAGENT_DATA_LINE_READER_H

#include "common/bytes.h"

enum line_reader_result {
    LINE_READER_LINE,     /* the next line */
    LINE_READER_TOO_LONG, /* the line exceeds `size_max`; its length is in `size` */
    LINE_READER_WAIT,     /* no complete line yet: wait for input, then call line_reader_fill */
    LINE_READER_END,
};

/* The caller sets `fd` and `size_max`; the other members are read-only. A zeroed struct is safe to
 * close. */
struct line_reader {
    int fd; /* owned by the caller */
    size_t size_max;
    uint64_t number; /* the number of the last line returned, starting at 1 */
    uint64_t size;   /* the length of the last line returned */
    struct bytes buffer;
    size_t from;      /* the offset in `buffer` at which the next line begins */
    size_t searched;  /* the offset in `buffer` at which the search for a newline resumes */
    uint64_t dropped; /* bytes discarded so far from a line that is too long */
    bool has_ended;
};

void line_reader_close(struct line_reader *reader);

/* Sets `line` to the next line, without its LF or CR LF. The line is valid until the next call. A
 * byte-order mark is removed from the first line. */
enum line_reader_result line_reader_next(struct line_reader *reader, struct span *line);

/* Calls read() once. Returns false with errno set if the descriptor cannot be read. */
bool line_reader_fill(struct line_reader *reader);

#endif
