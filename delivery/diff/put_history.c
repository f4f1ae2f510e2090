#include "delivery/diff/put_history.h"

#include "common/text.h"
#include "delivery/format/row_header.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

/* A page has room for the largest put and for the row that shows where it ends. */
enum { PAGE_ROWS = CHANGES_MAX + 1 };

static void note_page(struct put_history *history)
{
    struct ca_page_info info;
    struct cursor prev;
    ca_page_info(history->page, &info);
    history->first_id = info.first_id;
    /* A page that gets no further than its start has only trimmed matches before it. */
    history->at_end = info.at_start || cursor_parse(SPAN_TEXT(info.prev), &prev) != ERR_NONE ||
                      prev.id <= info.first_id || prev.id > info.scanned_to;
    if (!history->at_end)
        history->before = prev.id;
}

static enum ca_code read_page(struct put_history *history)
{
    const struct ca_key_filter filter = {.prefix = history->prefix};
    const struct ca_query query = {.last = true,
                                   .reverse = true,
                                   .until = history->before > 0 ? history->before - 1 : 0,
                                   .limit = PAGE_ROWS,
                                   .headers_only = true};
    ca_page_close(history->page);
    history->page = NULL;
    history->slot = 0;
    enum ca_code code = ca_list_keys(history->ca, &query, &filter, &history->page);
    if (code == CA_OK)
        note_page(history);
    if (code != CA_TRUNCATED)
        return code;
    history->first_id = ca_last_error(history->ca)->first_id;
    history->at_end = true;
    return CA_OK;
}

/* Finds the next change with a key, without passing it. *row is NULL if there is none. */
static enum ca_code peek(struct put_history *history, const struct ca_row **row)
{
    for (;;) {
        *row = history->page != NULL ? ca_page_row(history->page, history->slot) : NULL;
        if (*row != NULL ? (*row)->has_key : history->at_end || history->before == 1)
            return CA_OK;
        history->slot++;
        enum ca_code code = *row == NULL ? read_page(history) : CA_OK;
        if (code != CA_OK)
            return code;
    }
}

/* The copy outlives the page, because a put can continue on the next one. */
static struct span keep_first(struct bytes *kept, struct span value)
{
    if (kept->size == 0)
        bytes_append_span(kept, value);
    return bytes_span(kept);
}

static void add_change(struct put_history *history, const struct ca_row *row,
                       struct put_summary *put)
{
    struct span writer = keep_first(&history->writer, SPAN_OF(row->writer));
    if (put->count++ == 0)
        put->last_id = row->id;
    put->first_id = row->id;
    put->ts = row->ts;
    put->deleted_count += row->removes;
    put->writer = (struct ca_bytes){writer.data, writer.size};
    put->token = keep_first(&history->token, row_header(row, TOKEN_HEADER));
    put->message = keep_first(&history->message, row_header(row, MESSAGE_HEADER));
    if (!put->is_rollback)
        put->is_rollback = parse_u64(row_header(row, ROLLBACK_HEADER), &put->rollback_to);
}

enum ca_code put_history_next(struct put_history *history, struct put_summary *put)
{
    *put = (struct put_summary){0};
    bytes_clear(&history->writer);
    bytes_clear(&history->token);
    bytes_clear(&history->message);
    for (;; history->slot++) {
        const struct ca_row *row;
        enum ca_code code = peek(history, &row);
        if (code != CA_OK || row == NULL || (put->count > 0 && row->ts != put->ts))
            return code;
        add_change(history, row, put);
    }
}

void put_history_close(struct put_history *history)
{
    ca_page_close(history->page);
    bytes_close(&history->writer);
    bytes_close(&history->token);
    bytes_close(&history->message);
    *history = (struct put_history){0};
}
