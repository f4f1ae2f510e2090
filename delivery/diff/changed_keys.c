#include "delivery/diff/changed_keys.h"

#include "client/private.h"
#include "common/clock.h"
#include "protocol/log/cursor.h"

enum { PAGE_ROWS = 1000, PAGES_MAX = 4 };

bool changed_keys_find(struct changed_keys *keys, struct ca *ca, const char *prefix,
                       struct span after, const struct ca_point *one, const struct ca_point *other)
{
    const struct ca_key_filter filter = {.prefix = prefix};
    struct ca_query query = {.since = min_u64(one->id, other->id),
                             .until = max_u64(one->id, other->id),
                             .limit = PAGE_ROWS,
                             .headers_only = true};
    uint64_t history = 0;
    (void)cursor_parse_history(SPAN_TEXT(one->history), &history);
    random_fill(keys->table.key, sizeof keys->table.key);
    for (uint32_t pages = 0; query.since < query.until; pages++) {
        struct ca_page *page;
        struct ca_page_info info;
        struct cursor next;
        if (pages == PAGES_MAX ||
            reads_list(ca, &query, &filter, LIST_WITHOUT_START, &page) != CA_OK)
            return false;
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            if (span_compare(SPAN_OF(ca_page_row(page, i)->key), after) > 0)
                (void)string_table_add(&keys->table, SPAN_OF(ca_page_row(page, i)->key));
        ca_page_info(page, &info);
        bool is_same_log =
            cursor_parse(SPAN_TEXT(info.next), &next) == ERR_NONE && next.history == history;
        ca_page_close(page);
        if (!is_same_log || keys->table.count > CHANGED_KEYS_MAX)
            return false;
        query.since = next.id;
    }
    for (uint32_t i = 0; i < keys->table.count; i++)
        keys->order[i] = i;
    string_table_sort(&keys->table, keys->order, keys->table.count);
    return true;
}
