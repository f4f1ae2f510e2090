#include "delivery/diff/changed_keys.h"

#include "client/private.h"
#include "common/clock.h"
#include "delivery/format/prefix_marker.h"
#include "protocol/log/cursor.h"
#include "protocol/wire.h"

enum { ARRAY_BYTES_MAX = 60 << 10, KEY_HEAD_BYTES = 3, PAGE_ROWS = 1000, LOG_PAGES_MAX = 4 };

void changed_keys_close(struct changed_keys *keys)
{
    string_table_close(&keys->table);
    bytes_close(&keys->array);
}

bool changed_keys_add(struct changed_keys *keys, struct span key)
{
    struct string_table *table = &keys->table;
    if (table->count == 0)
        random_fill(table->key, sizeof table->key);
    if (table->texts.size + (size_t)table->count * KEY_HEAD_BYTES + key.size > ARRAY_BYTES_MAX)
        return false;
    (void)string_table_add(table, key);
    return true;
}

bool changed_keys_add_from_log(struct changed_keys *keys, struct ca *ca, const char *prefix,
                               const struct ca_point *one, const struct ca_point *other)
{
    const struct ca_key_filter filter = {.prefix = prefix};
    struct ca_query query = {.since = min_u64(one->id, other->id),
                             .until = max_u64(one->id, other->id),
                             .limit = PAGE_ROWS,
                             .headers_only = true};
    uint64_t history = 0;
    bool is_good = true;
    (void)cursor_parse_history(SPAN_TEXT(one->history), &history);
    for (uint32_t pages = 0; is_good && query.since < query.until; pages++) {
        struct ca_page *page;
        struct ca_page_info info;
        struct cursor next = {0};
        if (pages == LOG_PAGES_MAX ||
            reads_list(ca, &query, &filter, LIST_WITHOUT_START, &page) != CA_OK)
            return false;
        ca_page_info(page, &info);
        is_good = cursor_parse(SPAN_TEXT(info.next), &next) == ERR_NONE && next.history == history;
        for (uint32_t i = 0; is_good && i < ca_page_count(page); i++)
            is_good = changed_keys_add(keys, SPAN_OF(ca_page_row(page, i)->key));
        ca_page_close(page);
        query.since = next.id;
    }
    return is_good;
}

bool changed_keys_add_markers(struct changed_keys *keys, struct ca *ca, const char *prefix,
                              struct ca_point point)
{
    const struct scan_choice choice = {.suffix = "/" PREFIX_MARKER_NAME};
    struct ca_scan scan = {.prefix = prefix, .limit = PAGE_ROWS};
    SCOPED(bytes) after = {0};
    bool is_good = true;
    for (struct ca_page_info info = {0}; is_good && !info.at_end;) {
        struct ca_page *page;
        if (reads_scan_at(ca, &scan, choice, &point, &page) != CA_OK)
            return false;
        for (uint32_t i = 0; is_good && i < ca_page_count(page); i++) {
            struct span key = SPAN_OF(ca_page_row(page, i)->key);
            is_good = span_ends_with(key, SPAN_TEXT(choice.suffix)) && changed_keys_add(keys, key);
        }
        ca_page_info(page, &info);
        bytes_assign(&after, SPAN(info.next_key, info.next_key_size));
        scan.after = (const char *)after.data;
        scan.after_size = after.size;
        ca_page_close(page);
    }
    return is_good;
}

struct ca_bytes changed_keys_array(struct changed_keys *keys)
{
    bytes_clear(&keys->array);
    wire_pack_array(&keys->array, keys->table.count);
    for (uint32_t i = 0; i < keys->table.count; i++)
        wire_pack_text(&keys->array, string_table_text(&keys->table, i));
    return (struct ca_bytes){keys->array.data, keys->array.size};
}
