/* change_line.h - a change to be written, from a line of JSON as dump_parse.h has it. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_LINE_H
#define CMD_CHANGEAGENT_DATA_CHANGE_LINE_H

#include "cmd/changeagent/data/dump_parse.h"
#include "protocol/log/change.h"

/* A change has at most 1 MiB, and JSON may need six bytes for one. */
enum { CHANGE_LINE_MAX_BYTES = 8 << 20 };

/* What a change points to. Zeroed is closed. */
struct change_line {
    struct dump_record record;
    const char *tags[CHANGE_TAGS_MAX];
    struct bytes headers; /* names and values, each with a NUL */
    const char **pairs;
    size_t size; /* of the change in a put */
};

/* What flags add to each change. */
struct change_line_extras {
    const char *const *tags;
    uint32_t tag_count;
    const char *message; /* replaces that of the line; may be NULL */
};

/* Fills the change, which points into `line` and `more`. The handle need not be connected.
 * False: `wrong` gets the reason. The caller closes the line in either case. */
bool change_line_open(struct change_line *line, struct ca *ca, struct span text,
                      const struct change_line_extras *more, struct ca_change *change,
                      char wrong[DUMP_PARSE_WRONG_MAX]);
void change_line_close(struct change_line *line);

#endif
