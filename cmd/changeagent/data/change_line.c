#include "cmd/changeagent/data/change_line.h"

#include "delivery/format/row_header.h"
#include "protocol/log/tag.h"
#include "protocol/wire.h"

#include <stdio.h>
#include <string.h>

static bool has_nul(struct ca_bytes text)
{
    return text.size > 0 && memchr(text.data, '\0', text.size) != NULL;
}

/* Returns true if the headers are a map of strings. Only headers that were given as headers_base64
 * can have another form. */
static bool is_map_of_texts(struct ca_bytes headers)
{
    struct span rest = SPAN_OF(headers);
    struct wire_value value;
    if (wire_check_request(rest) != ERR_NONE || !wire_next(&rest, &value) || value.kind != WIRE_MAP)
        return false;
    while (wire_next(&rest, &value))
        if (value.kind != WIRE_TEXT)
            return false;
    return true;
}

/* Copies the headers into `change`. Returns false if a name or value contains a NUL, because the
 * library takes C strings. */
static bool fill_headers(struct change_line *line, struct ca_change *change)
{
    struct ca_bytes rest = line->record.row.headers, text[2];
    uint32_t count = 0;
    for (; ca_header_next(&rest, &text[0], &text[1]); count++)
        for (int i = 0; i < 2; i++) {
            if (has_nul(text[i]))
                return false;
            bytes_append_string(&line->headers, SPAN_OF(text[i]));
        }
    line->pairs = bytes_zeroed(2 * ((size_t)count + 1), sizeof *line->pairs);
    const char *at = (const char *)line->headers.data;
    for (uint32_t i = 0; i < 2 * count; i++, at += strlen(at) + 1)
        line->pairs[i] = at;
    change->headers = (struct ca_headers){line->pairs, count};
    return true;
}

static bool fill_change(struct change_line *line, struct ca_change *change)
{
    const struct ca_row *row = &line->record.row;
    if (has_nul(row->key) || has_nul(row->ctype))
        return false;
    *change = (struct ca_change){.type = row->type,
                                 .key = row->has_key ? row->key.data : NULL,
                                 .removes = row->removes,
                                 .ctype = row->ctype.data,
                                 .tags = line->tags,
                                 .tag_count = row->tag_count,
                                 .data = row->data};
    for (uint32_t i = 0; i < row->tag_count; i++) {
        if (has_nul(row->tags[i]))
            return false;
        line->tags[i] = row->tags[i].data;
    }
    return fill_headers(line, change);
}

static bool has_tag(const struct ca_change *change, const char *tag)
{
    for (uint32_t i = 0; i < change->tag_count; i++)
        if (strcmp(change->tags[i], tag) == 0)
            return true;
    return false;
}

/* Adds the extra tags, skipping duplicates. Returns false if the change would have too many
 * tags. */
static bool add_tags(struct change_line *line, const struct change_line_extras *more,
                     struct ca_change *change)
{
    for (uint32_t i = 0; i < more->tag_count; i++) {
        if (has_tag(change, more->tags[i]))
            continue;
        if (change->tag_count == CHANGE_TAGS_MAX)
            return false;
        line->tags[change->tag_count++] = more->tags[i];
    }
    return true;
}

/* Adds or replaces the message header. fill_headers has left room for one more pair. */
static void set_message(struct change_line *line, const char *message, struct ca_change *change)
{
    size_t at = 0;
    while (at < change->headers.count && strcmp(line->pairs[2 * at], MESSAGE_HEADER) != 0)
        at++;
    line->pairs[2 * at] = MESSAGE_HEADER;
    line->pairs[2 * at + 1] = message;
    change->headers.count += at == change->headers.count;
}

/* Validates the tags, so that an invalid tag is reported before the cluster would reject it. */
static bool check_tags(const struct ca_change *change, char wrong[DUMP_PARSE_WRONG_MAX])
{
    const char *reason;
    for (uint32_t i = 0; i < change->tag_count; i++)
        if (!tag_check(SPAN_TEXT(change->tags[i]), &reason)) {
            snprintf(wrong, DUMP_PARSE_WRONG_MAX, "the tag '%.100s': %s", change->tags[i], reason);
            return false;
        }
    return true;
}

static bool measure(struct change_line *line, struct ca *ca, const struct ca_change *change,
                    char wrong[DUMP_PARSE_WRONG_MAX])
{
    void *body;
    bool fine = ca_body_encode(ca, change, 1, &body, &line->size) == CA_OK;
    if (!fine)
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "%.250s", ca_last_error(ca)->detail);
    ca_body_free(body);
    return fine;
}

bool change_line_open(struct change_line *line, struct ca *ca, struct span text,
                      const struct change_line_extras *more, struct ca_change *change,
                      char wrong[DUMP_PARSE_WRONG_MAX])
{
    if (!dump_parse_open_new(&line->record, text, wrong))
        return false;
    if (line->record.row.headers.size > 0 && !is_map_of_texts(line->record.row.headers)) {
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "the headers must be a map of at most 64 strings");
        return false;
    }
    if (!fill_change(line, change)) {
        snprintf(wrong, DUMP_PARSE_WRONG_MAX,
                 "the key, ctype, a tag or a header contains a NUL character; remove or escape it");
        return false;
    }
    if (!add_tags(line, more, change)) {
        snprintf(wrong, DUMP_PARSE_WRONG_MAX, "with --tag it has more than %d tags",
                 CHANGE_TAGS_MAX);
        return false;
    }
    if (more->message != NULL)
        set_message(line, more->message, change);
    return check_tags(change, wrong) && measure(line, ca, change, wrong);
}

void change_line_close(struct change_line *line)
{
    dump_parse_close(&line->record);
    bytes_close(&line->headers);
    bytes_free(line->pairs);
    line->pairs = NULL;
}
