#include "delivery/publish/prefix_edits.h"

#include "delivery/diff/put_history.h"
#include "delivery/format/row_lock.h"

enum { PAGE_ROWS = 10000 };

/* Records a change by another client. Returns false if the change is to one of the keys that mark
 * our own publish as incomplete (prefix_marker.h). */
static bool add_change(struct prefix_edits *edits, const struct ca_row *row)
{
    if (!row->has_key || (row->id >= edits->own_first && row->id <= edits->own_last))
        return true;
    bool is_locking = put_history_is_locking(edits->ca, row);
    uint32_t number = string_table_add(&edits->keys, SPAN_OF(row->key));
    if (number == edits->is_kept.size)
        bytes_append(&edits->is_kept, "", 1);
    edits->is_kept.data[number] = !is_locking || (!row->removes && row_is_lock(row));
    edits->count += !is_locking;
    return string_table_find(edits->markers, SPAN_OF(row->key)) == STRING_TABLE_NONE;
}

enum ca_code prefix_edits_read(struct prefix_edits *edits, enum prefix_verdict *verdict)
{
    const struct ca_key_filter filter = {.prefix = edits->prefix};
    struct ca_head head;
    struct cursor cursor;
    enum ca_code code = ca_head(edits->ca, &head);
    if (code != CA_OK)
        return code;
    bool is_restored = edits->history != 0 &&
                       cursor_parse(SPAN_TEXT(head.cursor), &cursor) == ERR_NONE &&
                       cursor.history != edits->history;
    *verdict = is_restored ? PREFIX_RESTORED : PREFIX_UNCHANGED;
    while (*verdict == PREFIX_UNCHANGED && edits->read_to < head.id) {
        const struct ca_query query = {
            .since = edits->read_to, .until = head.id, .limit = PAGE_ROWS, .headers_only = true};
        struct ca_page_info info;
        struct ca_page *page;
        code = ca_list_keys(edits->ca, &query, &filter, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            if (!add_change(edits, ca_page_row(page, i)))
                *verdict = PREFIX_CHANGED;
        ca_page_info(page, &info);
        edits->read_to = info.at_end ? head.id : info.scanned_to;
        ca_page_close(page);
    }
    return CA_OK;
}

bool prefix_edits_has_key(const struct prefix_edits *edits, struct span key)
{
    uint32_t number = string_table_find(&edits->keys, key);
    return number != STRING_TABLE_NONE && edits->is_kept.data[number] != 0;
}

void prefix_edits_close(struct prefix_edits *edits)
{
    string_table_close(&edits->keys);
    bytes_close(&edits->is_kept);
}
