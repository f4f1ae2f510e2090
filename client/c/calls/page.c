/* page.c - the result of a read: one copy of the reply, and rows that point into it. */
#include "client/c/handle/client.h"

#include "common/text.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"
#include "protocol/wire.h"

#include <stdlib.h>

struct ca_page {
    struct bytes copy;
    struct ca_row *rows;
    struct ca_bytes *tags; /* of all rows */
    uint32_t count;
    uint64_t cpu_us;
    struct ca_page_info info;
    char next[CLIENT_TEXT_MAX], prev[CLIENT_TEXT_MAX], next_key[CHANGE_KEY_MAX + 1];
    char cursor[CURSOR_TEXT_MAX];
};

static void fill_row(struct ca_row *row, const struct change *change, struct ca_bytes *tags)
{
    row->type = change->type;
    row->has_key = change->has_key;
    row->removes = change->removes;
    row->data_size = change->data.size > 0 ? change->data.size : change->size;
    row->key = client_bytes(change->key);
    row->ctype = client_bytes(change->ctype);
    row->data = client_bytes(change->data);
    row->headers = client_bytes(change->headers);
    row->writer = client_bytes(change->writer);
    row->unchecked = change->unchecked;
    row->tags = tags;
    row->tag_count = change->tags.count;
    for (uint32_t i = 0; i < change->tags.count; i++)
        tags[i] = client_bytes(change->tags.at[i]);
}

/* Called twice: first without page->rows, to count the tags for which memory is needed. */
static enum err walk_rows(struct ca_page *page, struct span rest, uint64_t count, uint64_t *tags)
{
    uint64_t used = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct span whole, hash;
        struct change change;
        uint64_t id, ts;
        if (!wire_take(&rest, &whole))
            return ERR_BAD_MESSAGE;
        TRY(change_row_decode(whole, &id, &ts, &hash, &change));
        if (page->rows != NULL) {
            page->rows[i] = (struct ca_row){.id = id, .ts = ts, .hash = client_bytes(hash)};
            fill_row(&page->rows[i], &change, page->tags + used);
        }
        used += change.tags.count;
    }
    *tags = used;
    return ERR_NONE;
}

static enum err read_rows(struct ca_page *page, bool single)
{
    struct span rest = bytes_span(&page->copy);
    struct wire_value array = {.number = 1};
    uint64_t tags;
    if (!single && rest.size > 0 && (!wire_next(&rest, &array) || array.kind != WIRE_ARRAY))
        return ERR_BAD_MESSAGE;
    uint64_t count = page->copy.size > 0 ? array.number : 0;
    TRY(walk_rows(page, rest, count, &tags));
    struct ca_row *rows = calloc(count + 1, sizeof *rows);
    page->tags = calloc(tags + 1, sizeof *page->tags);
    page->rows = rows;
    if (rows == NULL || page->tags == NULL)
        return ERR_NOMEM;
    page->count = (uint32_t)count;
    return walk_rows(page, rest, count, &tags);
}

static enum err open_with(struct bytes *rows, bool single, struct ca_page **page)
{
    *page = rows->failed ? NULL : calloc(1, sizeof **page);
    if (*page == NULL)
        return ERR_NOMEM;
    (*page)->copy = *rows;
    *rows = (struct bytes){.soft = true};
    enum err err = read_rows(*page, single);
    if (err != ERR_NONE) {
        ca_page_close(*page);
        *page = NULL;
    }
    return err;
}

enum err page_open(struct span rows, bool single, struct ca_page **page)
{
    SCOPED(bytes) copy = {.soft = true};
    bytes_append_span(&copy, rows);
    return open_with(&copy, single, page);
}

enum err page_open_taking(struct span rows, struct bytes *buffer, struct ca_page **page)
{
    bool is_buffer = rows.size > 0 && rows.data == buffer->data && rows.size == buffer->size;
    return is_buffer ? open_with(buffer, false, page) : page_open(rows, false, page);
}

uint64_t page_cpu_us(const struct ca_page *page)
{
    return page->cpu_us;
}

void page_set_info(struct ca_page *page, const struct message_list_is *reply)
{
    page->cpu_us = reply->cpu_us;
    span_to_string(page->next, sizeof page->next, reply->next);
    span_to_string(page->prev, sizeof page->prev, reply->prev);
    page->info = (struct ca_page_info){
        .at_start = reply->at_start,
        .at_end = reply->at_end,
        .first_id = reply->first_id,
        .last_id = reply->last_id,
        .scanned_to = reply->scanned_to,
        .clock_error_ns = reply->clock_error_ns,
        .next = page->next,
        .prev = page->prev,
    };
}

void page_set_scan_info(struct ca_page *page, const struct message_scan_is *reply)
{
    size_t size = reply->next.size < CHANGE_KEY_MAX ? reply->next.size : CHANGE_KEY_MAX;
    page->cpu_us = reply->cpu_us;
    span_to_string(page->next_key, sizeof page->next_key, reply->next);
    page->info = (struct ca_page_info){.at_end = reply->at_end,
                                       .last_id = reply->last_id,
                                       .next = page->next,
                                       .prev = page->prev,
                                       .next_key = page->next_key,
                                       .next_key_size = size};
}

/* Only the page of a scan has a last_id. */
enum ca_code page_set_cursor(const struct ca *ca, struct ca_page *page, enum ca_code code)
{
    struct cursor cursor = {.history = ca->reply_history};
    if (code != CA_OK || cursor.history == 0 ||
        !hex_decode(SPAN_TEXT(ca->cluster), cursor.cluster, sizeof cursor.cluster))
        return code;
    cursor.id = page->info.last_id;
    if (cursor.id == 0 && page->count == 1) {
        cursor.id = page->rows[0].id;
        if (page->rows[0].hash.size == sizeof cursor.hash)
            memcpy(cursor.hash, page->rows[0].hash.data, sizeof cursor.hash);
    }
    cursor_print(&cursor, page->cursor);
    return code;
}

void page_set_history_info(struct ca_page *page, const struct message_key_history_is *reply)
{
    page->cpu_us = reply->cpu_us;
    page->info = (struct ca_page_info){.at_end = reply->at_end,
                                       .first_id = reply->first_id,
                                       .next = page->next,
                                       .prev = page->prev,
                                       .next_before = reply->next};
}

void ca_page_close(struct ca_page *page)
{
    if (page == NULL)
        return;
    bytes_close(&page->copy);
    free(page->rows);
    free(page->tags);
    free(page);
}

uint32_t ca_page_count(const struct ca_page *page)
{
    return page->count;
}

const struct ca_row *ca_page_row(const struct ca_page *page, uint32_t slot)
{
    return slot < page->count ? &page->rows[slot] : NULL;
}

void ca_page_info(const struct ca_page *page, struct ca_page_info *info)
{
    *info = page->info;
}

const char *ca_page_cursor(const struct ca_page *page)
{
    return page->cursor;
}

/* The first call also skips the start of the msgpack map. */
bool ca_header_next(struct ca_bytes *headers, struct ca_bytes *name, struct ca_bytes *value)
{
    struct span rest = SPAN(headers->data, headers->size);
    struct wire_value first, second;
    if (rest.size == 0 || !wire_next(&rest, &first))
        return false;
    if (first.kind == WIRE_MAP && (first.number == 0 || !wire_next(&rest, &first)))
        return false;
    if (first.kind != WIRE_TEXT || !wire_next(&rest, &second) || second.kind != WIRE_TEXT)
        return false;
    *name = client_bytes(first.bytes);
    *value = client_bytes(second.bytes);
    *headers = client_bytes(rest);
    return true;
}
