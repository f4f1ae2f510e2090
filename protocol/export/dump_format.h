/* dump_format.h - the formats of a dump behind one interface: JSON lines (dump_json.h) and binary
 * (dump_binary.h). */
#ifndef PROTOCOL_EXPORT_DUMP_FORMAT_H
#define PROTOCOL_EXPORT_DUMP_FORMAT_H

#include "protocol/export/dump_json.h"

struct dump_format {
    const char *name;
    void (*begin)(struct bytes *out);
    void (*append)(const struct dump_position *position, const struct change *change,
                   struct bytes *out);
    void (*end)(uint64_t count, struct bytes *out); /* `count` changes were written */
};

extern const struct dump_format dump_format_lines, dump_format_binary; /* "ndjson", "binary" */

/* NULL: there is no format with this name. */
const struct dump_format *dump_format_find(const char *name);

#endif
