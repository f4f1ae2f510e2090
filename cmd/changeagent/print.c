/* print.c - changes and results, as tables and as JSON. */
#include "cmd/changeagent/print.h"

#include "cmd/changeagent/print_name.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/write_name.h"
#include "common/json_out.h"
#include "common/err.h"
#include "common/time_text.h"
#include "delivery/diff/writer.h"
#include "delivery/format/row_header.h"

#include <inttypes.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

enum { TEXT_SHOWN_MAX = 60 };

/* ---- changes as JSON ------------------------------------------------------------------------- */

static void write_headers(struct json_out *json, struct ca_bytes headers)
{
    struct ca_bytes name, value;
    json_out_begin(json, "headers", '{');
    while (ca_header_next(&headers, &name, &value)) {
        SCOPED(bytes) text = {0};
        bytes_append_string(&text, SPAN_OF(name));
        json_out_text(json, (const char *)text.data, SPAN_OF(value));
    }
    json_out_end(json, '}');
}

static void write_writer(struct json_out *json, struct ca_bytes writer)
{
    char key_id[WRITER_KEY_ID_SIZE];
    writer_key_id(writer, key_id);
    json_out_string(json, "writer", key_id);
}

static void write_data(struct json_out *json, const struct ca_row *row)
{
    struct span data = SPAN_OF(row->data);
    if (row->data.size == 0 && row->data_size > 0)
        json_out_number(json, "size", row->data_size);
    else
        json_out_data(json, "data", "data_base64", data);
}

/* `cursor` is the position behind the change, NULL or empty if it is not known. */
static void write_row(struct json_out *json, const struct ca_row *row, const char *cursor)
{
    json_out_begin(json, NULL, '{');
    json_out_number(json, "id", row->id);
    json_out_time(json, "ts", "time", row->ts);
    json_out_number(json, "type", row->type);
    if (row->has_key)
        json_out_text(json, "key", SPAN_OF(row->key));
    if (row->removes)
        json_out_flag(json, "delete", true);
    json_out_begin(json, "tags", '[');
    for (uint32_t i = 0; i < row->tag_count; i++)
        json_out_text(json, NULL, SPAN_OF(row->tags[i]));
    json_out_end(json, ']');
    if (row->headers.size > 0)
        write_headers(json, row->headers);
    if (row->ctype.size > 0)
        json_out_text(json, "ctype", SPAN_OF(row->ctype));
    if (row->writer.size > 0)
        write_writer(json, row->writer);
    if (row->unchecked)
        json_out_flag(json, "unchecked", true);
    write_data(json, row);
    if (row->hash.size > 0)
        json_out_hex(json, "hash", SPAN_OF(row->hash));
    if (cursor != NULL && *cursor != '\0')
        json_out_string(json, "cursor", cursor);
    json_out_end(json, '}');
}

/* ---- changes as a table ---------------------------------------------------------------------- */

static struct grid changes = {.alignment = "r"};
static bool has_heading;

const char *print_log_time(uint64_t ts, char text[TIME_TEXT_SIZE])
{
    time_text(ts, text);
    memcpy(text + strlen("2026-12-18T14:00:00.000000"), "Z", sizeof "Z");
    return text;
}

static void append_size(struct bytes *cell, const char *before, uint64_t size)
{
    char text[48];
    snprintf(text, sizeof text, "%s%" PRIu64 " bytes)", before, size);
    bytes_append_span(cell, SPAN_TEXT(text));
}

static void append_beginning(struct bytes *cell, struct span text)
{
    print_text_append(cell, text, TEXT_SHOWN_MAX);
    if (text.size > TEXT_SHOWN_MAX)
        append_size(cell, "... (", text.size);
}

static void append_name(struct bytes *cell, struct span name)
{
    SCOPED(bytes) shown = {0};
    print_name_append(&shown, name);
    print_text_append(cell, bytes_span(&shown), TEXT_SHOWN_MAX);
    if (shown.size > TEXT_SHOWN_MAX)
        append_size(cell, "... (", name.size);
}

/* Commas separate tags. One that contains a comma or a quote is written as in CSV, unless it needs
 * escapes. */
static void append_tag(struct bytes *cell, struct ca_bytes tag)
{
    SCOPED(bytes) quoted = {0};
    const char *at = tag.data, *end = at + tag.size;
    if ((memchr(at, ',', tag.size) == NULL && memchr(at, '"', tag.size) == NULL) ||
        print_name_has_hidden(SPAN_OF(tag))) {
        append_name(cell, SPAN_OF(tag));
        return;
    }
    bytes_append(&quoted, "\"", 1);
    for (; at < end; at++)
        bytes_append(&quoted, *at == '"' ? "\"\"" : at, *at == '"' ? 2 : 1);
    bytes_append(&quoted, "\"", 1);
    append_beginning(cell, bytes_span(&quoted));
}

/* The newline at the end that echo and editors write is left out. */
static void append_data(struct bytes *cell, const struct ca_row *row)
{
    struct span data = SPAN_OF(row->data);
    if (row->removes)
        bytes_append_span(cell, SPAN_TEXT(data.size > 0 ? "(deleted) " : "(deleted)"));
    if (data.size > 0 && row_is_secret(row)) {
        append_size(cell, "(private, ", data.size);
        return;
    }
    if (data.size == 0 && row->data_size > 0)
        append_size(cell, "(", row->data_size);
    if (data.size > 0 && data.size <= TEXT_SHOWN_MAX)
        data.size -= data.data[data.size - 1] == '\n';
    append_beginning(cell, data);
}

static void add_heading(void)
{
    if (!has_heading)
        grid_heading(&changes, "id\ttime\ttype\tkey\ttags\tdata");
    has_heading = true;
}

static void print_table_row(const struct ca_row *row)
{
    SCOPED(bytes) key = {0}, tags = {0}, data = {0};
    char time[TIME_TEXT_SIZE];
    append_name(&key, row->has_key ? SPAN_OF(row->key) : SPAN_TEXT("-"));
    for (uint32_t i = 0; i < row->tag_count; i++) {
        if (i > 0)
            bytes_append(&tags, ",", 1);
        append_tag(&tags, row->tags[i]);
    }
    append_data(&data, row);
    add_heading();
    grid_number(&changes, row->id);
    grid_text(&changes, print_log_time(row->ts, time));
    grid_number(&changes, row->type);
    grid_span(&changes, bytes_span(&key));
    grid_span(&changes, row->tag_count > 0 ? bytes_span(&tags) : SPAN_TEXT("-"));
    grid_span(&changes, bytes_span(&data));
    grid_end_row(&changes);
}

void print_table_head(enum output output)
{
    static const size_t widths[] = {10, 27, 4, 20, 12};
    if (output != OUTPUT_TABLE)
        return;
    memcpy(changes.widths, widths, sizeof widths);
    add_heading();
}

void print_table_mark(const char *id, const char *text)
{
    grid_text(&changes, id);
    grid_remark(&changes, "%s", text);
}

/* ---- public ---------------------------------------------------------------------------------- */

void print_followed(const struct ca_row *row, const char *cursor, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_TABLE) {
        print_table_row(row);
        return;
    }
    write_row(&json, row, cursor);
    json_out_print(&json);
}

void print_line(const struct ca_row *row, const char *cursor, struct bytes *line)
{
    struct json_out json = {.to = line};
    write_row(&json, row, cursor);
    bytes_append(line, "\n", 1);
}

void print_row(const struct ca_row *row, enum output output)
{
    print_followed(row, NULL, output);
}

void print_page(const struct ca_page *page, enum output output)
{
    struct json_out json = {.indented = true};
    struct ca_page_info info;
    ca_page_info(page, &info);
    if (output == OUTPUT_TABLE)
        add_heading();
    if (output != OUTPUT_JSON) {
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            print_row(ca_page_row(page, i), output);
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "changes", '[');
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        write_row(&json, ca_page_row(page, i), NULL);
    json_out_end(&json, ']');
    json_out_flag(&json, "at_start", info.at_start);
    json_out_flag(&json, "at_end", info.at_end);
    json_out_number(&json, "first_id", info.first_id);
    json_out_number(&json, "last_id", info.last_id);
    json_out_number(&json, "scanned_to", info.scanned_to);
    json_out_string(&json, "next", info.next);
    json_out_string(&json, "prev", info.prev);
    if (*ca_page_cursor(page) != '\0')
        json_out_string(&json, "cursor", ca_page_cursor(page));
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_put(const struct ca_result *result, enum output output)
{
    static const char *const acks[] = {
        [CA_ACK_QUORUM] = "quorum", [CA_ACK_SENT] = "sent", [CA_ACK_ALL] = "all"};
    struct json_out json = {.indented = output == OUTPUT_JSON};
    char name[WRITE_NAME_MAX];
    write_name_print(&result->write, name);
    if (output == OUTPUT_TABLE && result->ack == CA_ACK_SENT) { /* it has no id yet */
        printf("%s\n", name);
        return;
    }
    if (output == OUTPUT_TABLE) {
        printf("%" PRIu64 "\n", result->id);
        return;
    }
    json_out_begin(&json, NULL, '{');
    if (result->ack != CA_ACK_SENT) {
        json_out_number(&json, "id", result->id);
        json_out_number(&json, "last_id", result->last_id);
        json_out_time(&json, "ts", "time", result->ts);
        json_out_hex(&json, "hash", SPAN(result->hash, sizeof result->hash));
        json_out_string(&json, "history", result->history);
        json_out_string(&json, "cursor", result->cursor);
    }
    json_out_hex(&json, "txid", SPAN(result->write.txid, sizeof result->write.txid));
    json_out_time(&json, "born", "born_time", result->write.born);
    json_out_number(&json, "attempts", result->attempts);
    json_out_string(&json, "write", name);
    json_out_string(&json, "ack", acks[result->ack]);
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_head(const struct ca_head *head, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_TABLE) {
        char time[TIME_TEXT_SIZE];
        printf("id      %" PRIu64 "\ntime    %s\ncursor  %s%s\n", head->id,
               print_log_time(head->ts, time), head->cursor,
               head->stale ? "\nstale: this node has no contact with a leader" : "");
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "id", head->id);
    json_out_time(&json, "ts", "time", head->ts);
    json_out_hex(&json, "hash", SPAN(head->hash, sizeof head->hash));
    json_out_string(&json, "cursor", head->cursor);
    json_out_flag(&json, "stale", head->stale);
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_count(const struct ca_count *count, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_TABLE) {
        printf("%" PRIu64 " changes, %s%" PRIu64 " bytes\n", count->count,
               count->exact ? "" : "about ", count->bytes);
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "count", count->count);
    json_out_number(&json, "bytes", count->bytes);
    json_out_flag(&json, "exact", count->exact);
    json_out_number(&json, "first_id", count->first_id);
    json_out_number(&json, "last_id", count->last_id);
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_numbers(const struct print_number *numbers, size_t count, enum output output)
{
    SCOPED(bytes) line = {0};
    struct json_out json = {.to = &line};
    struct grid table = {0};
    json_out_begin(&json, NULL, '{');
    for (size_t i = 0; i < count; i++) {
        char text[64];
        if (isnan(numbers[i].value))
            continue;
        snprintf(text, sizeof text, "%.*f", numbers[i].decimals, numbers[i].value);
        if (output == OUTPUT_TABLE) {
            grid_text(&table, numbers[i].name);
            grid_remark(&table, "%s", text);
        }
        json_out_literal(&json, numbers[i].name, text);
    }
    grid_flush(&table);
    json_out_end_line(&json, '}');
    if (output != OUTPUT_TABLE)
        fwrite(line.data, 1, line.size, stdout);
}

bool print_flush(void)
{
    grid_flush(&changes);
    return fflush(stdout) == 0 && !ferror(stdout);
}

bool print_flush_and_wait(const struct ca *ca)
{
    struct pollfd either[] = {{.fd = ca_fd(ca), .events = POLLIN}, {.fd = STDOUT_FILENO}};
    if (!print_flush())
        return false;
    (void)poll(either, 2, (int)ca_wait_ms(ca));
    if (either[1].revents != 0)
        (void)raise(SIGPIPE); /* as the next line would */
    return either[1].revents == 0;
}
