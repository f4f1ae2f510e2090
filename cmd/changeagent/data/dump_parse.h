/* dump_parse.h - parses one change in JSON, the reverse of protocol/export/dump_json.h. */
#ifndef CMD_CHANGEAGENT_DATA_DUMP_PARSE_H
#define CMD_CHANGEAGENT_DATA_DUMP_PARSE_H

#include "client/changeagent.h"
#include "common/bytes.h"

/* One change of a dump, and the memory to which its row points. Zeroed is closed. */
struct dump_record {
    struct ca_row row;
    struct ca_bytes tags[64];
    uint8_t hash[32];
    struct bytes data, headers;
    void *json;
};

/* The line without the byte-order mark and the blanks around it. Empty: it has no change. */
struct span dump_parse_trim(struct span line);

/* Parses a trimmed line into a zeroed record. Everything that the change hash covers must be
 * present: id, time or ts, hash, type, tags and data. `time` counts where `ts` differs, since
 * programs round that. False: `wrong` gets the reason. The caller closes the record in either
 * case. */
enum { DUMP_PARSE_WRONG_MAX = 256 };
bool dump_parse_open(struct dump_record *record, struct span line,
                     char wrong[DUMP_PARSE_WRONG_MAX]);

/* The same for a change that is still to be written. What the log assigns is ignored, and
 * everything else may be missing or null. If `data` is not a string, its JSON text is the data; in
 * a line with `_id`, which is the form of protocol/export/change_json.h, that also holds for a
 * string. An unknown name is rejected, because its value would be lost. */
bool dump_parse_open_new(struct dump_record *record, struct span line,
                         char wrong[DUMP_PARSE_WRONG_MAX]);
void dump_parse_close(struct dump_record *record);

#endif
