#include "cmd/changeagent/dump/dump_reader.h"

#include "protocol/export/dump_binary.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

void dump_reader_open(struct dump_reader *reader, FILE *file, const struct dump_format *format)
{
    int first = format == NULL ? getc(file) : EOF;
    if (first != EOF)
        ungetc(first, file);
    reader->file = file;
    reader->lenient = format != NULL;
    reader->format = format != NULL                 ? format
                     : first == dump_binary_mark[0] ? &dump_format_binary
                                                    : &dump_format_lines;
}

void dump_reader_close(struct dump_reader *reader)
{
    bytes_close(&reader->line);
    *reader = (struct dump_reader){0};
}

static enum dump_reader_result bad(struct dump_reader *reader, enum err err, const char *wrong)
{
    reader->err = err;
    reader->wrong = wrong;
    return DUMP_READER_BAD;
}

static enum dump_reader_result truncated(struct dump_reader *reader)
{
    if (ferror(reader->file))
        return bad(reader, ERR_IO, strerror(errno));
    reader->err = ERR_CORRUPT;
    reader->wrong = "the file is truncated here, and its end is missing";
    return DUMP_READER_TRUNCATED;
}

/* ---- lines ----------------------------------------------------------------------------------- */

/* Reads a line with its newline. `size` counts all of it, also what is over the limit and not kept.
 * False: the file ends here, or cannot be read. */
static bool read_line(FILE *file, struct bytes *line, uint64_t *size)
{
    int byte = 0;
    bytes_clear(line);
    for (*size = 0; byte != '\n' && (byte = getc_unlocked(file)) != EOF; ++*size) {
        if (line->size == DUMP_READER_LINE_MAX)
            continue;
        if (line->size == line->capacity)
            bytes_reserve(line, 1);
        line->data[line->size++] = (uint8_t)byte;
    }
    return *size > 0 && !ferror(file);
}

/* Every line of a dump has a hash, unless its end is missing. */
static bool is_foreign(struct span line)
{
    static const char begin[] = "{\"id\":", hash[] = "\"hash\"";
    bool is_cut = line.size >= sizeof begin && memcmp(line.data, begin, sizeof begin - 1) == 0 &&
                  line.data[line.size - 1] != '}';
    return !is_cut && memmem(line.data, line.size, hash, sizeof hash - 1) == NULL;
}

static enum dump_reader_result parse_line(struct dump_reader *reader, struct span line,
                                          struct dump_record *record)
{
    reader->is_foreign = reader->count == 0 && !reader->lenient && is_foreign(line);
    if (reader->is_foreign)
        return bad(reader, ERR_BAD_REQUEST,
                   "it is not a changeagent dump: it has neither lines with hashes nor the header "
                   "of a binary dump");
    if (!dump_parse_open(record, line, reader->reason))
        return bad(reader, ERR_BAD_REQUEST, reader->reason);
    reader->count++;
    return DUMP_READER_CHANGE;
}

static enum dump_reader_result next_line(struct dump_reader *reader, struct dump_record *record)
{
    struct span line;
    uint64_t size;
    do {
        if (!read_line(reader->file, &reader->line, &size))
            return ferror(reader->file) ? bad(reader, ERR_IO, strerror(errno)) : DUMP_READER_DONE;
        reader->number++;
        reader->offset = reader->next_offset;
        reader->next_offset += size;
        line = dump_parse_trim(bytes_span(&reader->line));
    } while (line.size == 0 && size <= DUMP_READER_LINE_MAX);
    if (size <= DUMP_READER_LINE_MAX)
        return parse_line(reader, line, record);
    snprintf(reader->reason, sizeof reader->reason,
             "the line has %" PRIu64 " bytes; a line of a dump has at most %d", size,
             DUMP_READER_LINE_MAX);
    return bad(reader, ERR_LIMIT, reader->reason);
}

/* ---- blocks of the binary format ------------------------------------------------------------- */

/* The body is checked like that of an import, so the only thing left for the cluster to refuse is a
 * change that does not follow the last one. */
static enum dump_reader_result take_change(struct dump_reader *reader, struct dump_record *record)
{
    struct change_walk walk;
    struct change change;
    const char *wrong = "a change is incomplete";
    uint32_t count;
    struct span body = bytes_span(&record->data);
    enum err err = change_body_check(body, CHANGE_IMPORT, &change_limits_default, &count, &wrong);
    if (err != ERR_NONE)
        return bad(reader, err, wrong);
    change_walk_begin(&walk, body);
    if (!change_walk_next(&walk, &change))
        return bad(reader, ERR_BAD_REQUEST, wrong);
    dump_parse_fill(record, &change);
    reader->intact_size = reader->next_offset;
    reader->count++;
    return DUMP_READER_CHANGE;
}

/* Stores the body behind the head of a list of changes (change.h), so that it parses like a put of
 * one change. */
static enum dump_reader_result read_body(struct dump_reader *reader, const struct dump_block *block,
                                         struct dump_record *record, struct span *body)
{
    struct bytes *buffer = &record->data;
    const char *wrong;
    bytes_clear(buffer);
    change_body_begin(buffer, 1);
    size_t before = buffer->size;
    if (fread(bytes_reserve(buffer, block->size), 1, block->size, reader->file) != block->size)
        return truncated(reader);
    buffer->size = before + block->size;
    *body = SPAN(buffer->data + before, block->size);
    enum err err = dump_binary_body(block, *body, &wrong);
    if (err != ERR_NONE)
        return bad(reader, err, wrong);
    reader->next_offset = reader->offset + DUMP_BINARY_HEAD + block->size;
    return DUMP_READER_CHANGE;
}

static enum dump_reader_result read_block(struct dump_reader *reader, struct dump_block *block,
                                          struct dump_record *record, struct span *body)
{
    uint8_t head[DUMP_BINARY_HEAD];
    const char *wrong = "no block begins here";
    reader->offset = reader->next_offset;
    size_t got = fread(head, 1, sizeof head, reader->file);
    if (got == 0 && (reader->has_end || reader->lenient) && !ferror(reader->file))
        return DUMP_READER_DONE;
    reader->number++;
    if (got > 0 && reader->has_end)
        return bad(reader, ERR_CORRUPT, "there is data after the end of the dump");
    if (got < sizeof head &&
        memcmp(head, dump_binary_mark, got < DUMP_BINARY_MARK ? got : DUMP_BINARY_MARK) == 0)
        return truncated(reader);
    enum err err = got < sizeof head ? ERR_CORRUPT : dump_binary_head(head, block, &wrong);
    if (err != ERR_NONE)
        return bad(reader, err, wrong);
    return read_body(reader, block, record, body);
}

/* Handles a begin or end block. False: it is in the wrong place, or the count is wrong. */
static bool take_begin_or_end(struct dump_reader *reader, const struct dump_block *block,
                              struct span body)
{
    if (block->kind == DUMP_BINARY_BEGIN) {
        reader->intact_size = reader->intact_size == 0 ? reader->next_offset : reader->intact_size;
        return reader->number == 1 || reader->lenient;
    }
    reader->has_end = !reader->lenient;
    return reader->lenient || load_u64(body.data) == reader->count;
}

static enum dump_reader_result next_block(struct dump_reader *reader, struct dump_record *record)
{
    for (;;) {
        struct dump_block block;
        struct span body;
        enum dump_reader_result result = read_block(reader, &block, record, &body);
        if (result != DUMP_READER_CHANGE)
            return result;
        if (reader->number == 1 && block.kind != DUMP_BINARY_BEGIN && !reader->lenient)
            return bad(reader, ERR_CORRUPT, "the beginning of the dump is missing");
        if (block.kind == DUMP_BINARY_CHANGE)
            return take_change(reader, record);
        if (!take_begin_or_end(reader, &block, body))
            return bad(
                reader, ERR_CORRUPT,
                block.kind == DUMP_BINARY_BEGIN
                    ? "another dump begins here"
                    : "the count at the end of the dump does not match the number of changes");
    }
}

/* ---- public ---------------------------------------------------------------------------------- */

enum dump_reader_result dump_reader_next(struct dump_reader *reader, struct dump_record *record)
{
    return (reader->format == &dump_format_binary ? next_block : next_line)(reader, record);
}

void dump_reader_skip(struct dump_reader *reader)
{
    size_t found = 0;
    if (reader->format != &dump_format_binary)
        return;
    reader->next_offset = reader->offset + 1;
    if (fseeko(reader->file, (off_t)reader->next_offset, SEEK_SET) != 0)
        return;
    for (int byte; found < DUMP_BINARY_MARK && (byte = getc(reader->file)) != EOF;
         reader->next_offset++)
        found = byte == dump_binary_mark[found] ? found + 1 : byte == dump_binary_mark[0];
    if (found == DUMP_BINARY_MARK) {
        reader->next_offset -= DUMP_BINARY_MARK;
        if (fseeko(reader->file, (off_t)reader->next_offset, SEEK_SET) != 0)
            return;
    }
}

void dump_reader_position(const struct dump_reader *reader, char text[DUMP_READER_POSITION_MAX])
{
    if (reader->format == &dump_format_binary)
        snprintf(text, DUMP_READER_POSITION_MAX, "block %" PRIu64 " (at byte %" PRIu64 ")",
                 reader->number, reader->offset);
    else
        snprintf(text, DUMP_READER_POSITION_MAX, "line %" PRIu64, reader->number);
}

struct change dump_reader_change(const struct ca_row *row)
{
    struct change change = {.type = row->type,
                            .has_key = row->has_key,
                            .removes = row->removes,
                            .key = SPAN(row->key.data, row->key.size),
                            .ctype = SPAN(row->ctype.data, row->ctype.size),
                            .data = SPAN(row->data.data, row->data.size),
                            .headers = SPAN(row->headers.data, row->headers.size)};
    for (uint32_t i = 0; i < row->tag_count && i < TEXTS_MAX; i++)
        change.tags.at[change.tags.count++] = SPAN(row->tags[i].data, row->tags[i].size);
    return change;
}

bool dump_reader_follows(uint64_t id, const uint8_t hash[HASH_SIZE],
                         const struct dump_record *record)
{
    struct change change = dump_reader_change(&record->row);
    uint8_t computed[HASH_SIZE];
    change_hash(hash, record->row.id, record->row.ts, &change, computed);
    return record->row.id == id + 1 && memcmp(computed, record->hash, sizeof computed) == 0;
}

/* The time near that of the record for which its hash is right; 0: there is none. */
static uint64_t find_time(const uint8_t hash[HASH_SIZE], const struct dump_record *record)
{
    enum { ROUNDED_NS = 512 }; /* a double is never further away */
    struct change change = dump_reader_change(&record->row);
    uint64_t ts = record->row.ts > ROUNDED_NS ? record->row.ts - ROUNDED_NS : 1;
    for (; ts <= record->row.ts + ROUNDED_NS; ts++) {
        uint8_t computed[HASH_SIZE];
        change_hash(hash, record->row.id, ts, &change, computed);
        if (memcmp(computed, record->hash, sizeof computed) == 0)
            return ts;
    }
    return 0;
}

bool dump_reader_restore_time(const uint8_t hash[HASH_SIZE], struct dump_record *record)
{
    uint64_t ts = find_time(hash, record);
    record->row.ts = ts != 0 ? ts : record->row.ts;
    return ts != 0;
}

const char *dump_reader_why_not(uint64_t id, const uint8_t hash[HASH_SIZE],
                                const struct dump_record *record)
{
    if (record->row.id != id + 1)
        return "changes are missing before this one";
    if (find_time(hash, record) != 0)
        return "its time was rounded, which happens when jq or JavaScript rewrites the field ts; "
               "`changeagent salvage` restores it";
    return "it was edited: its hash does not match its contents; make a new dump";
}
