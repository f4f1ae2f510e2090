/* line_reader.h - splits what comes from a descriptor into lines, each as soon as it is there.
 *
 * It waits for nothing: the caller does that, and can serve other descriptors meanwhile. A line
 * over the limit is counted, but not kept. */
#ifndef CMD_CHANGEAGENT_DATA_LINE_READER_H
#define CMD_CHANGEAGENT_DATA_LINE_READER_H

#include "common/bytes.h"

enum line_reader_result {
    LINE_READER_LINE,     /* the next line */
    LINE_READER_TOO_LONG, /* it has `size` bytes, more than the limit */
    LINE_READER_WAIT,     /* no whole line is here yet: wait for the descriptor, then fill */
    LINE_READER_END,
};

/* Members are for reading, except for the first two. Zeroed is closed. */
struct line_reader {
    int fd; /* lent by the caller */
    size_t size_max;
    uint64_t number; /* of the line returned last, from 1 on */
    uint64_t size;   /* of that line */
    struct bytes buffer;
    size_t from;      /* where the next line begins */
    size_t searched;  /* no newline was found up to here */
    uint64_t dropped; /* bytes of the next line that were not kept */
    bool has_ended;
};

void line_reader_close(struct line_reader *reader);

/* Lends the next line until the next call, without LF or CR LF, and the first one without a
 * byte-order mark. */
enum line_reader_result line_reader_next(struct line_reader *reader, struct span *line);

/* Reads once. False: the descriptor cannot be read; errno has the reason. */
bool line_reader_fill(struct line_reader *reader);

#endif
