/* source_file.c - compares the whole content each time: the file is small, and time stamps, inode
 * numbers and inotify do not work on all file systems. */
#include "discovery/source_file.h"

#include "common/file.h"
#include "common/log.h"
#include "common/text.h"
#include "common/utf8.h"

#include <errno.h>
#include <unistd.h>

/* After an error, the part that was read is used. */
static void read_whole(const char *path, struct bytes *content)
{
    const char *reason;
    if (file_read(path, SOURCE_FILE_MAX, FILE_NO_WAIT, content, &reason) == ERR_LIMIT)
        content->size = SOURCE_FILE_MAX;
}

bool source_file_poll(struct source_file *file)
{
    SCOPED(bytes) now = {0};
    read_whole(file->path, &now);
    struct span text = utf8_without_bom(bytes_span(&now));
    if (file->polled && span_equal(text, bytes_span(&file->content)))
        return false;
    if (now.size == SOURCE_FILE_MAX)
        log_warn("file_cut", kv_text("path", file->path), kv_u64("bytes_max", SOURCE_FILE_MAX));
    bytes_assign(&file->content, text);
    file->polled = true;
    return true;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static struct span take_line(struct span *rest)
{
    struct span line = span_take_text_line(rest);
    while (line.size > 0 && is_blank(line.data[line.size - 1]))
        line.size--;
    while (line.size > 0 && is_blank(line.data[0]))
        line = SPAN(line.data + 1, line.size - 1);
    return line;
}

bool source_file_next(const struct source_file *file, struct span *rest, uint32_t *line,
                      struct found_server *server)
{
    const char *reason;
    while (rest->size > 0) {
        struct span text = take_line(rest);
        ++*line;
        if (text.size == 0 || text.data[0] == '#')
            continue;
        if (found_server_parse(text, server, &reason))
            return true;
        log_warn("line_skipped", kv_text("path", file->path), kv_u64("line", *line),
                 kv_text("reason", reason));
    }
    return false;
}

void source_file_close(struct source_file *file)
{
    bytes_close(&file->content);
    *file = (struct source_file){0};
}
