#include "cmd/changeagent/dump/dump_writer.h"

#include "cmd/changeagent/args.h"
#include "client/program/print_text.h"
#include "common/err.h"
#include "common/progress.h"
#include "protocol/export/dump_mode.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PAGE_ROWS = 10000, PAGE_BYTES = 4 << 20, TAIL_STEP = 1 << 16 };

static int refuse(const struct dump_writer *writer, const char *what, const char *about)
{
    print_stderr("%s: %s: %s", writer->verb, about, what);
    return EXIT_USAGE;
}

/* Distinguishes a wrong path from a disk that refuses. */
static int failed(const struct dump_writer *writer, const char *about)
{
    bool wrong = errno == ENOENT || errno == EACCES || errno == ENOTDIR || errno == EISDIR;
    (void)refuse(writer, strerror(errno), about);
    return wrong ? EXIT_USAGE : EXIT_SYSTEM;
}

/* ---- continuing a file ----------------------------------------------------------------------- */

/* The last line in `text` that has a change, if all of it is there: something before it must show
 * where it begins. */
static struct span find_last_line(struct span text, bool is_whole_file)
{
    while (text.size > 0) {
        const uint8_t *before = memrchr(text.data, '\n', text.size - 1);
        size_t from = before != NULL ? (size_t)(before + 1 - text.data) : 0;
        struct span line = dump_parse_trim(SPAN(text.data + from, text.size - from));
        if (before == NULL && !is_whole_file)
            break;
        if (line.size > 0)
            return line;
        text.size = from;
    }
    return (struct span){0};
}

/* Reads the last complete line that is not empty, in growing steps from the end of the file, and
 * lends it from `text`. `intact_size`: where the last complete line ends. False: errno says why. */
static bool read_last_line(FILE *file, struct bytes *text, struct span *line, uint64_t *intact_size)
{
    long end, from;
    if (fseek(file, 0, SEEK_END) != 0 || (end = from = ftell(file)) < 0)
        return false;
    do {
        long step = end - from > TAIL_STEP ? end - from : TAIL_STEP;
        from = from > step ? from - step : 0;
        size_t size = (size_t)(end - from);
        errno = EFBIG; /* no line of a dump is so long */
        if (size > 4 * (size_t)DUMP_READER_LINE_MAX)
            return false;
        bytes_clear(text);
        if (fseek(file, from, SEEK_SET) != 0 ||
            fread(bytes_reserve(text, size + 1), 1, size, file) != size)
            return false;
        const uint8_t *last = memrchr(text->data, '\n', size);
        text->size = last != NULL ? (size_t)(last + 1 - text->data) : 0;
        *intact_size = (uint64_t)from + text->size;
        *line = find_last_line(bytes_span(text), from == 0);
    } while (line->size == 0 && from > 0);
    return true;
}

static void note_last(struct dump_writer *writer, const struct dump_record *record)
{
    writer->since = record->row.id;
    memcpy(writer->hash, record->hash, sizeof writer->hash);
    writer->has_hash = true;
}

/* True also for a file that has only the beginning of its first line. */
static bool begins_as_line(FILE *file)
{
    static const char begin[] = "{\"id\":";
    char got[sizeof begin + 3]; /* a byte-order mark may stand before it */
    rewind(file);
    size_t size = fread(got, 1, sizeof got, file);
    rewind(file);
    struct span text = dump_parse_trim(SPAN(got, size));
    size = text.size < sizeof begin - 1 ? text.size : sizeof begin - 1;
    return memcmp(text.data, begin, size) == 0;
}

static int resume_lines(struct dump_writer *writer, const char *path)
{
    struct dump_record record = {0};
    SCOPED(bytes) text = {0};
    struct span line;
    char wrong[DUMP_PARSE_WRONG_MAX];
    if (!read_last_line(writer->file, &text, &line, &writer->intact_size))
        return refuse(writer, strerror(errno), path);
    if (line.size == 0)
        return EXIT_OK;
    bool fine = dump_parse_open(&record, line, wrong);
    if (fine)
        note_last(writer, &record);
    dump_parse_close(&record);
    return fine ? EXIT_OK : refuse(writer, "its last line is not a line of a dump", path);
}

/* False: changes are missing before this one. The first change of a file may have any id. */
static bool note_next(struct dump_writer *writer, const struct dump_record *record)
{
    bool fine = !writer->has_hash || record->row.id == writer->since + 1;
    writer->first = writer->first == 0 ? record->row.id : writer->first;
    note_last(writer, record);
    return fine;
}

static enum dump_reader_result read_changes(struct dump_writer *writer, struct dump_reader *reader,
                                            uint64_t size)
{
    struct progress progress = {0};
    enum dump_reader_result result = DUMP_READER_CHANGE;
    while (result == DUMP_READER_CHANGE) {
        struct dump_record record = {0};
        result = dump_reader_next(reader, &record);
        if (result == DUMP_READER_CHANGE && !note_next(writer, &record)) {
            reader->err = ERR_GAP;
            reader->wrong = "changes are missing before this one; make a new dump";
            result = DUMP_READER_BAD;
        }
        dump_parse_close(&record);
        progress_show(&progress, reader->next_offset, size, "bytes read");
    }
    progress_wipe(&progress);
    return result;
}

/* A power cut can leave zeros behind what was written. A complete dump never ends with them. */
static bool ends_in_zeros(FILE *file)
{
    uint8_t last[16], zeros[sizeof last] = {0};
    return fseek(file, -(long)sizeof last, SEEK_END) == 0 &&
           fread(last, 1, sizeof last, file) == sizeof last &&
           memcmp(last, zeros, sizeof last) == 0;
}

/* A truncated file is continued. A damaged one is not, or the damage would remain unnoticed. */
static int resume_binary(struct dump_writer *writer, const char *path, struct dump_reader *reader,
                         uint64_t size)
{
    char position[DUMP_READER_POSITION_MAX], about[DUMP_READER_POSITION_MAX + 200];
    enum dump_reader_result result = read_changes(writer, reader, size);
    writer->intact_size = reader->intact_size;
    writer->count = reader->count;
    writer->has_end = result == DUMP_READER_DONE;
    if (result != DUMP_READER_BAD || (reader->err == ERR_CORRUPT && ends_in_zeros(writer->file)))
        return EXIT_OK;
    dump_reader_position(reader, position);
    snprintf(about, sizeof about, "%s: %s: %s", position, err_name(reader->err), reader->wrong);
    refuse(writer, about, path);
    if (reader->err == ERR_CORRUPT)
        print_stderr("`changeagent salvage` recovers its intact changes");
    return EXIT_USAGE;
}

/* Writes nothing: an incomplete rest is cut off by begin(), after dump_writer_check. */
int dump_writer_open(struct dump_writer *writer, const char *path)
{
    SCOPED(dump_reader) reader = {0};
    writer->first = writer->intact_size = writer->count = 0;
    writer->has_end = false;
    writer->file = fopen(path, "a+e");
    if (writer->file == NULL || fseek(writer->file, 0, SEEK_END) != 0)
        return failed(writer, path);
    long size = ftell(writer->file);
    if (size <= 0)
        return size == 0 ? EXIT_OK : failed(writer, path);
    bool is_line = begins_as_line(writer->file);
    dump_reader_open(&reader, writer->file, NULL);
    if (!is_line && reader.format == &dump_format_lines)
        return refuse(writer, "it is not a dump; choose another file, or a new one", path);
    if (writer->format != NULL && writer->format != reader.format)
        return refuse(writer,
                      "its format differs from --format; omit --format, or choose another file",
                      path);
    writer->format = reader.format;
    return writer->format == &dump_format_binary
               ? resume_binary(writer, path, &reader, (uint64_t)size)
               : resume_lines(writer, path);
}

/* ---- writing --------------------------------------------------------------------------------- */

int dump_writer_next_file(struct dump_writer *writer, const char *path)
{
    dump_writer_close(writer);
    writer->first = writer->intact_size = writer->count = 0;
    writer->file = fopen(path, "w+xe");
    return writer->file != NULL ? EXIT_OK : failed(writer, path);
}

static int write_failed(const struct dump_writer *writer)
{
    print_stderr("%s: cannot write: %s", writer->verb, strerror(errno));
    return EXIT_SYSTEM;
}

/* Synced before the next change is written: a dump with changes behind an end block is invalid. */
static bool truncate_end(const struct dump_writer *writer)
{
    int fd = fileno(writer->file);
    return fflush(writer->file) == 0 && ftruncate(fd, (off_t)writer->intact_size) == 0 &&
           fsync(fd) == 0 && fseek(writer->file, 0, SEEK_END) == 0;
}

/* Prepares the file for the next change, and writes the begin block of a new dump. */
static bool begin(struct dump_writer *writer, struct bytes *out)
{
    bool fine = writer->file == stdout || truncate_end(writer);
    if (writer->intact_size == 0)
        writer->format->begin(out);
    writer->synced_size = writer->intact_size;
    writer->appending = true;
    writer->has_end = false;
    return fine;
}

static bool write_out(struct dump_writer *writer, const struct bytes *out)
{
    return out->size == 0 || fwrite(out->data, 1, out->size, writer->file) == out->size;
}

/* The changes of a put that were read, but not yet written. A page can end inside a put, and a dump
 * that ended there would look complete. */
struct pending {
    struct bytes out;
    uint32_t count;
    uint64_t ts;
    uint8_t hash[HASH_SIZE]; /* of the last one */
};

static void pending_close(struct pending *pending)
{
    bytes_close(&pending->out);
}

static bool write_pending(struct dump_writer *writer, struct pending *pending)
{
    if (pending->count == 0)
        return true;
    writer->first = writer->first == 0 ? writer->since + 1 : writer->first;
    writer->since += pending->count;
    writer->has_hash = true;
    memcpy(writer->hash, pending->hash, sizeof writer->hash);
    writer->written += pending->count;
    writer->count += pending->count;
    writer->intact_size += pending->out.size;
    bool is_written = write_out(writer, &pending->out);
    bytes_clear(&pending->out);
    pending->count = 0;
    return is_written;
}

/* Checks each change, because the node may have got another history since the last page. The hash
 * before the first change of a log is zero; before the first change of a dump that begins later, it
 * is not known. */
static bool follows(const struct dump_writer *writer, const struct pending *pending,
                    const struct ca_row *row, const struct change *change)
{
    uint8_t hash[HASH_SIZE];
    if (row->id != writer->since + pending->count + 1 || row->hash.size != sizeof hash)
        return false;
    change_hash(pending->count > 0 ? pending->hash : writer->hash, row->id, row->ts, change, hash);
    bool known = pending->count > 0 || writer->has_hash || writer->since == 0;
    return !known || memcmp(hash, row->hash.data, sizeof hash) == 0;
}

static int add_row(struct dump_writer *writer, struct pending *pending, const struct ca_row *row)
{
    struct change change = dump_reader_change(row);
    struct dump_position position = {row->id, row->ts, SPAN(row->hash.data, row->hash.size)};
    if (!follows(writer, pending, row, &change)) {
        (void)refuse(writer,
                     "it does not follow from the last change written; the node may have a "
                     "different history, for example after a restore",
                     "a change from the node");
        return EXIT_REFUSED;
    }
    bool begins_put = row->ts != pending->ts || pending->count == CHANGES_MAX;
    if (begins_put && !write_pending(writer, pending))
        return write_failed(writer);
    dump_mode_restrict(writer->file, &change, &writer->has_warned);
    writer->format->append(&position, &change, &pending->out);
    memcpy(pending->hash, row->hash.data, sizeof pending->hash);
    pending->ts = row->ts;
    pending->count++;
    return EXIT_OK;
}

/* Writes the rows up to `until`, except for a put that may continue on the next page. */
static int write_page(struct dump_writer *writer, struct pending *pending,
                      const struct ca_page *page, uint64_t until)
{
    SCOPED(bytes) out = {0};
    if (!writer->appending && !(begin(writer, &out) && write_out(writer, &out)))
        return write_failed(writer);
    writer->intact_size += out.size;
    for (uint32_t i = 0; i < ca_page_count(page) && ca_page_row(page, i)->id <= until; i++) {
        int code = add_row(writer, pending, ca_page_row(page, i));
        if (code != EXIT_OK)
            return code;
    }
    bool is_last = writer->since + pending->count == until;
    return !is_last || write_pending(writer, pending) ? EXIT_OK : write_failed(writer);
}

/* After a failed sync, the new changes can still be read, but no later sync would store them. They
 * are removed, so that the next run writes them again. */
static bool sync_file(const struct dump_writer *writer)
{
    if (fflush(writer->file) != 0)
        return false;
    if (writer->file == stdout || fsync(fileno(writer->file)) == 0)
        return true;
    if (writer->appending)
        (void)!ftruncate(fileno(writer->file), (off_t)writer->synced_size);
    return false;
}

int dump_writer_sync(const struct dump_writer *writer)
{
    return sync_file(writer) ? EXIT_OK : write_failed(writer);
}

int dump_writer_end(struct dump_writer *writer)
{
    SCOPED(bytes) out = {0};
    if (!writer->appending && !begin(writer, &out))
        return write_failed(writer);
    writer->format->end(writer->count, &out);
    writer->has_end = write_out(writer, &out) && sync_file(writer);
    writer->appending = false;
    return writer->has_end ? EXIT_OK : write_failed(writer);
}

void dump_writer_close(struct dump_writer *writer)
{
    if (writer->file != NULL && writer->file != stdout)
        fclose(writer->file);
    writer->file = NULL;
    writer->appending = writer->has_end = false;
}

/* The cursor after the last change written. A node refuses it if its log lacks that change. */
static bool cursor_of(const struct dump_writer *writer, const struct ca_head *head,
                      char text[CURSOR_TEXT_MAX])
{
    struct cursor cursor;
    if (cursor_parse(SPAN_TEXT(head->cursor), &cursor) != ERR_NONE)
        return false;
    cursor.id = writer->since;
    memcpy(cursor.hash, writer->hash, sizeof cursor.hash);
    cursor_print(&cursor, text);
    return true;
}

int dump_writer_check(const struct dump_writer *writer, struct ca *ca, const struct ca_head *head)
{
    char cursor[CURSOR_TEXT_MAX];
    struct ca_query query = {.cursor = cursor, .limit = 1};
    struct ca_page *page = NULL;
    if (!writer->has_hash)
        return EXIT_OK;
    if (!cursor_of(writer, head, cursor))
        return refuse(writer, "the cursor is not valid for this version of changeagent",
                      head->cursor);
    enum ca_code code = ca_list(ca, &query, &page);
    ca_page_close(page);
    return code == CA_OK ? EXIT_OK : args_fail(ca_last_error(ca));
}

int dump_writer_write(struct dump_writer *writer, struct ca *ca, const struct ca_head *head,
                      uint64_t bytes_max)
{
    struct ca_query query = {.since = writer->since, .limit = PAGE_ROWS, .bytes = PAGE_BYTES};
    SCOPED(pending) pending = {0};
    struct progress progress = {0};
    int code = EXIT_OK;
    while (code == EXIT_OK && writer->intact_size < bytes_max && writer->since < head->id) {
        struct ca_page *page = NULL;
        query.since = writer->since + pending.count;
        enum ca_code result = ca_list(ca, &query, &page);
        code = result == CA_OK ? write_page(writer, &pending, page, head->id)
                               : args_fail(ca_last_error(ca));
        ca_page_close(page);
        progress_show(&progress, writer->since, head->id, "changes");
    }
    progress_wipe(&progress);
    return code;
}
