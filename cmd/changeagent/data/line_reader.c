#include "cmd/changeagent/data/line_reader.h"

#include "common/utf8.h"

#include <errno.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

enum { READ_STEP = 1 << 16 };

void line_reader_close(struct line_reader *reader)
{
    bytes_close(&reader->buffer);
    *reader = (struct line_reader){0};
}

/* Consumes a line of `size` bytes and, if `has_end` is true, the newline after it. */
static enum line_reader_result take_line(struct line_reader *reader, size_t size, bool has_end,
                                         struct span *line)
{
    const uint8_t *at = reader->buffer.data + reader->from;
    bool has_return = has_end && size > 0 && at[size - 1] == '\r';
    reader->number++;
    *line = SPAN(at, size - has_return);
    if (reader->number == 1 && reader->dropped == 0)
        *line = utf8_without_bom(*line);
    reader->size = reader->dropped + line->size;
    reader->from = reader->searched = reader->from + size + has_end;
    reader->dropped = 0;
    return reader->size > reader->size_max ? LINE_READER_TOO_LONG : LINE_READER_LINE;
}

enum line_reader_result line_reader_next(struct line_reader *reader, struct span *line)
{
    const struct bytes *buffer = &reader->buffer;
    size_t left = buffer->size - reader->searched;
    const uint8_t *end = left > 0 ? memchr(buffer->data + reader->searched, '\n', left) : NULL;
    if (end != NULL)
        return take_line(reader, (size_t)(end - buffer->data) - reader->from, true, line);
    reader->searched = buffer->size;
    if (!reader->has_ended)
        return LINE_READER_WAIT;
    if (reader->dropped == 0 && reader->from == buffer->size)
        return LINE_READER_END;
    return take_line(reader, buffer->size - reader->from, false, line);
}

/* Discards the buffered part of a line that is too long. The last byte is kept, because it may be
 * the CR of a CR LF. */
static void drop_excess(struct line_reader *reader)
{
    size_t size = reader->buffer.size - reader->from;
    if (reader->searched < reader->buffer.size || size <= reader->size_max + 4)
        return;
    reader->dropped += size - 1;
    reader->from += size - 1;
}

bool line_reader_fill(struct line_reader *reader)
{
    struct bytes *buffer = &reader->buffer;
    drop_excess(reader);
    size_t from = reader->from;
    bytes_drop(buffer, &reader->from);
    reader->searched -= from - reader->from;
    ssize_t got = read(reader->fd, bytes_reserve(buffer, READ_STEP), READ_STEP);
    if (got < 0)
        return errno == EINTR || errno == EAGAIN;
    buffer->size += (size_t)got;
    reader->has_ended = got == 0;
    return true;
}
