/* change_line.h - parses a line of JSON, in the format of dump_parse.h, into a change to write. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_LINE_H
#define CMD_CHANGEAGENT_DATA_CHANGE_LINE_H

#include "cmd/changeagent/data/dump_parse.h"
#include "protocol/log/change.h"

/* The maximum length of a line. It leaves room for the largest change (1 MiB), even if JSON
 * escaping expands each byte to six. */
enum { CHANGE_LINE_MAX_BYTES = 8 << 20 };

/* Owns the memory that a parsed change points to. A zeroed struct is safe to close. */
struct change_line {
    struct dump_record record;
    const char *tags[CHANGE_TAGS_MAX];
    struct bytes headers; /* header names and values, each NUL-terminated */
    const char **pairs;
    size_t size; /* the encoded size of the change in a put */
};

/* The tags and the message that command-line flags add to each change. */
struct change_line_extras {
    const char *const *tags;
    uint32_t tag_count;
    const char *message; /* replaces the line's own message; may be NULL */
};

/* Parses `text` into `change`, which then points into `line` and `more`. `ca` need not be
 * connected. Returns false, with the reason in `wrong`, if the text is invalid. The caller must
 * close `line` in either case. */
bool change_line_open(struct change_line *line, struct ca *ca, struct span text,
                      const struct change_line_extras *more, struct ca_change *change,
                      char wrong[DUMP_PARSE_WRONG_MAX]);
void change_line_close(struct change_line *line);

#endif
