#include "cmd/changeagent/data/dump_parse.h"

#include "common/json_scan.h"
#include "common/utf8.h"

#include <ctype.h>
#include <stdio.h>

static struct ca_bytes lend(struct span span)
{
    return (struct ca_bytes){span.data, span.size};
}

/* Recognizes a file that does not have one JSON object per line. Returns NULL if there is no sign.
 */
static const char *explain_layout(struct span line)
{
    if (line.size >= 2 &&
        (memcmp(line.data, "\x1f\x8b", 2) == 0 || memcmp(line.data, "PK", 2) == 0))
        return "it is compressed; decompress the file first";
    if (line.size >= 4 && memchr(line.data, '\0', 4) != NULL)
        return "it is not UTF-8; convert the file with `iconv -f ENCODING -t UTF-8`";
    if (line.size > 0 && line.data[0] == '[')
        return "it is not a JSON object but an array; write one object per line, as `jq -c '.[]'` "
               "does";
    if (span_is(line, "{"))
        return "it is not JSON, but only the beginning of an object; write one object per line, as "
               "`jq -c .` does";
    if (line.size > 0 && memmem(line.data, line.size, "}\r{", 3) != NULL)
        return "its lines end with CR alone; convert them with `tr '\\r' '\\n'`";
    return NULL;
}

struct span dump_parse_trim(struct span line)
{
    line = utf8_without_bom(line);
    while (line.size > 0 && isspace(line.data[0]))
        line = SPAN(line.data + 1, line.size - 1);
    while (line.size > 0 && isspace(line.data[line.size - 1]))
        line.size--;
    return line;
}

/* Returns the column after these bytes, or that of the first one that is not UTF-8. */
static size_t column_after(struct span text)
{
    size_t column = 1;
    for (size_t size; (size = utf8_first_size(text)) > 0; column++)
        text = SPAN(text.data + size, text.size - size);
    return column;
}

static void explain_syntax(struct span line, const struct json_fault *fault, bool is_dump,
                           char wrong[DUMP_PARSE_WRONG_MAX])
{
    const char *layout = is_dump ? NULL : explain_layout(line);
    if (layout != NULL)
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "%s", layout);
    else if (!utf8_is_valid(line))
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "it is not UTF-8 (column %zu)%s", column_after(line),
                 is_dump
                     ? ""
                     : "; convert the file with `iconv -f ENCODING -t UTF-8`, or use data_base64");
    else if (fault->wrong != NULL)
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "it is not JSON: %s (column %zu)", fault->wrong,
                 column_after(SPAN(line.data, fault->at)));
    else
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "it is not a JSON object");
}

void dump_parse_fill(struct dump_record *record, const struct change *change)
{
    struct ca_row *row = &record->row;
    if (change->hash.size > 0)
        memcpy(record->hash, change->hash.data, sizeof record->hash);
    *row = (struct ca_row){.id = change->id,
                           .ts = change->ts,
                           .type = change->type,
                           .has_key = change->has_key,
                           .removes = change->removes,
                           .data_size = change->data.size,
                           .key = lend(change->key),
                           .ctype = lend(change->ctype),
                           .data = lend(change->data),
                           .hash = {record->hash, sizeof record->hash},
                           .headers = lend(change->headers),
                           .tags = record->tags,
                           .tag_count = change->tags.count};
    for (uint32_t i = 0; i < change->tags.count; i++)
        record->tags[i] = lend(change->tags.at[i]);
}

static bool parse(struct dump_record *record, struct span line, bool is_dump,
                  char wrong[DUMP_PARSE_WRONG_MAX])
{
    struct change_json json = {0};
    struct json_fault fault;
    if (!json_check_changes(line, &fault) || json_trim(line).data[0] != '{') {
        explain_syntax(line, &fault, is_dump, wrong);
        return false;
    }
    enum err err = change_json_read_line(&json, json_trim(line), is_dump, wrong);
    record->data = json.texts;
    dump_parse_fill(record, &json.change);
    return err == ERR_NONE;
}

bool dump_parse_open(struct dump_record *record, struct span line, char wrong[DUMP_PARSE_WRONG_MAX])
{
    return parse(record, line, true, wrong);
}

bool dump_parse_open_new(struct dump_record *record, struct span line,
                         char wrong[DUMP_PARSE_WRONG_MAX])
{
    return parse(record, line, false, wrong);
}

void dump_parse_close(struct dump_record *record)
{
    bytes_close(&record->data);
    *record = (struct dump_record){0};
}
