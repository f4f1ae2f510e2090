#include "delivery/diff/differences.h"

#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/prefix_marker.h"
#include "delivery/format/row_header.h"
#include "delivery/format/row_lock.h"
#include "delivery/diff/unified_diff.h"
#include "protocol/log/change.h"

enum { PAGE_ROWS = 10000, FIRST_VALUE_BYTES = 32 << 10, VALUE_BYTES_MAX = 1 << 20 };

static bool has_same_tags(const struct ca_row *one, const struct ca_row *other)
{
    if (one->tag_count != other->tag_count)
        return false;
    for (uint32_t i = 0; i < one->tag_count; i++)
        if (!span_equal(SPAN_OF(one->tags[i]), SPAN_OF(other->tags[i])))
            return false;
    return true;
}

struct header_walk {
    struct ca_bytes rest, name, value;
    const char *ignored;
    bool ignores_author; /* a rollback has its own message and token */
};

static bool next_header(struct header_walk *walk)
{
    while (ca_header_next(&walk->rest, &walk->name, &walk->value)) {
        struct span name = SPAN_OF(walk->name);
        if (!row_header_is_of_rollback(name) &&
            !(walk->ignores_author && row_header_is_of_author(name)) &&
            !(walk->ignored != NULL && span_is(name, walk->ignored)))
            return true;
    }
    return false;
}

/* Returns true if `other` has every header that `walk` yields, in any order. */
static bool are_headers_in(struct header_walk walk, const struct ca_row *other)
{
    while (next_header(&walk)) {
        struct ca_bytes rest = other->headers, name, value;
        bool is_found = false;
        while (!is_found && ca_header_next(&rest, &name, &value))
            is_found = span_equal(SPAN_OF(name), SPAN_OF(walk.name)) &&
                       span_equal(SPAN_OF(value), SPAN_OF(walk.value));
        if (!is_found)
            return false;
    }
    return true;
}

static bool has_same_headers(const struct ca_row *one, const struct ca_row *other,
                             const char *ignored)
{
    if (span_equal(SPAN_OF(one->headers), SPAN_OF(other->headers)))
        return true;
    struct header_walk walk = {.rest = one->headers,
                               .ignored = ignored,
                               .ignores_author = row_header(one, ROLLBACK_HEADER).size > 0 ||
                                                 row_header(other, ROLLBACK_HEADER).size > 0};
    if (!are_headers_in(walk, other))
        return false;
    walk.rest = other->headers;
    return are_headers_in(walk, one);
}

unsigned differences_compare_except(const struct ca_row *from, const struct ca_row *to,
                                    const char *ignored)
{
    if (from == NULL || to == NULL)
        return DIFFERENCE_DATA;
    return (span_equal(SPAN_OF(from->data), SPAN_OF(to->data)) ? 0U : DIFFERENCE_DATA) |
           (from->type == to->type ? 0U : DIFFERENCE_TYPE) |
           (span_equal(SPAN_OF(from->ctype), SPAN_OF(to->ctype)) ? 0U : DIFFERENCE_CTYPE) |
           (has_same_tags(from, to) ? 0U : DIFFERENCE_TAGS) |
           (has_same_headers(from, to, ignored) ? 0U : DIFFERENCE_HEADERS);
}

unsigned differences_compare(const struct ca_row *from, const struct ca_row *to)
{
    return differences_compare_except(from, to, NULL);
}

static enum ca_code peek_key(const struct differences *differences, struct differences_side *side)
{
    if (side->has_asked)
        return CA_OK;
    enum ca_code code =
        ca_get_key_at(differences->ca, differences->prefix, &side->point, &side->page);
    side->has_asked = code == CA_OK || code == CA_NOT_FOUND;
    return side->has_asked ? CA_OK : code;
}

static bool is_last_page(const struct ca_page *page)
{
    struct ca_page_info info;
    ca_page_info(page, &info);
    return info.at_end;
}

static bool needs_page(const struct differences_side *side)
{
    return side->page == NULL ||
           (side->next == ca_page_count(side->page) && !is_last_page(side->page));
}

/* The first page of a comparison is short, because the other keys may be skipped. */
static enum ca_code peek_prefix(const struct differences *differences,
                                struct differences_side *side)
{
    while (needs_page(side)) {
        const char *after = differences->after != NULL ? differences->after : "";
        struct ca_page_info info = {.next_key = after, .next_key_size = strlen(after)};
        struct ca_page *page;
        if (side->page != NULL)
            ca_page_info(side->page, &info);
        const struct ca_scan scan = {.prefix = differences->prefix,
                                     .after = info.next_key,
                                     .after_size = info.next_key_size,
                                     .limit = differences->is_comparing && side->page == NULL
                                                  ? CHANGED_KEYS_MAX
                                                  : PAGE_ROWS};
        /* If one page has needed many values, the following ones probably do too. */
        bool needs_values = side->value_bytes == VALUE_BYTES_MAX;
        side->value_bytes *= needs_values;
        enum ca_code code =
            reads_scan_at(differences->ca, &scan, needs_values ? SCAN_VALUES : differences->form,
                          &side->point, &page);
        if (code != CA_OK)
            return code;
        bytes_assign(&side->after, SPAN(info.next_key, info.next_key_size));
        ca_page_close(side->page);
        side->page = page;
        side->next = 0;
    }
    return CA_OK;
}

static enum ca_code peek_changed(const struct differences *differences,
                                 struct differences_side *side)
{
    uint32_t all = differences->changed.table.count;
    while ((side->page == NULL || side->next == ca_page_count(side->page)) &&
           side->changed_count < all) {
        uint32_t slot = side->changed_count % READS_KEYS_MAX, count = 0;
        struct span keys[READS_KEYS_MAX];
        for (; slot == 0 && count < min_u64(READS_KEYS_MAX, all - side->changed_count); count++)
            keys[count] = changed_keys_at(&differences->changed, side->changed_count + count);
        enum ca_code code =
            reads_keys_at(differences->ca, keys, count, &side->point, side->changed);
        if (code != CA_OK)
            return code;
        ca_page_close(side->page);
        side->page = side->changed[slot];
        side->changed[slot] = NULL;
        side->changed_count++;
        side->next = 0;
    }
    return CA_OK;
}

enum ca_code differences_peek(const struct differences *differences, struct differences_side *side,
                              const struct ca_row **row)
{
    enum ca_code code = (differences->is_key  ? peek_key
                         : differences->skips ? peek_changed
                                              : peek_prefix)(differences, side);
    *row = code == CA_OK && side->page != NULL ? ca_page_row(side->page, side->next) : NULL;
    return code;
}

static const struct ca_row *find_value(struct differences_side *side, struct span key)
{
    const struct ca_row *row = NULL;
    while (side->values != NULL && (row = ca_page_row(side->values, side->next_value)) != NULL &&
           span_compare(SPAN_OF(row->key), key) < 0)
        side->next_value++;
    return row;
}

/* The following values may be needed too, so each read takes more of them. */
enum ca_code differences_load(const struct differences *differences, struct differences_side *side,
                              const struct ca_row **row)
{
    if (*row == NULL || (*row)->data.size == (*row)->data_size)
        return CA_OK;
    struct span key = SPAN_OF((*row)->key);
    struct span after =
        *row == ca_page_row(side->page, 0) ? bytes_span(&side->after) : SPAN_OF((*row)[-1].key);
    if (find_value(side, key) == NULL) {
        side->value_bytes =
            min_u64(max_u64(2ull * side->value_bytes, FIRST_VALUE_BYTES), VALUE_BYTES_MAX);
        const struct ca_scan scan = {.prefix = differences->prefix,
                                     .after = after.size > 0 ? (const char *)after.data : NULL,
                                     .after_size = after.size,
                                     .limit = PAGE_ROWS,
                                     .bytes = side->value_bytes};
        ca_page_close(side->values);
        side->next_value = 0;
        enum ca_code code = ca_scan_at(differences->ca, &scan, &side->point, &side->values);
        if (code == CA_OK && ca_page_count(side->values) == 0) { /* it has met only deletions */
            ca_page_close(side->values);
            code = reads_keys_at(differences->ca, &key, 1, &side->point, &side->values);
        }
        if (code != CA_OK)
            return code;
    }
    *row = find_value(side, key);
    return CA_OK;
}

static void side_close(struct differences_side *side)
{
    ca_page_close(side->page);
    ca_page_close(side->values);
    for (uint32_t i = 0; i < READS_KEYS_MAX; i++)
        ca_page_close(side->changed[i]);
    bytes_close(&side->after);
    *side = (struct differences_side){.point = side->point};
}

/* From here on, reads only the keys after `after` that have changed, if they are few. */
static void try_to_skip(struct differences *differences, struct span after)
{
    differences->has_tried_to_skip = true;
    differences->skips =
        changed_keys_find(&differences->changed, differences->ca, differences->prefix, after,
                          &differences->from.point, &differences->to.point) &&
        (differences->may_skip == NULL || differences->may_skip(differences));
    if (differences->skips) {
        side_close(&differences->from);
        side_close(&differences->to);
    }
}

enum ca_code differences_find_head(struct ca *ca, struct ca_point *point)
{
    struct ca_head head;
    enum ca_code code = ca_head(ca, &head);
    if (code == CA_OK)
        *point = (struct ca_point){.id = head.id};
    return code;
}

/* Finds the rows of the next key, and does not compare them. */
static enum ca_code pair_rows(struct differences *differences, struct difference *difference)
{
    const struct ca_row *from, *to;
    enum ca_code code = differences_peek(differences, &differences->from, &from);
    if (code != CA_OK)
        return code;
    /* Require the same history id (the lineage of the log) for both points, so that a restore from
     * a backup between the two reads is detected. */
    memcpy(differences->to.point.history, differences->from.point.history,
           sizeof differences->to.point.history);
    code = differences_peek(differences, &differences->to, &to);
    if (code != CA_OK)
        return code;
    if (from == NULL && to == NULL)
        return CA_AGAIN;
    int order = from == NULL ? 1
                : to == NULL ? -1
                             : span_compare(SPAN_OF(from->key), SPAN_OF(to->key));
    differences->from.next += order <= 0;
    differences->to.next += order >= 0;
    *difference = (struct difference){.key = SPAN_OF(order <= 0 ? from->key : to->key),
                                      .from = order <= 0 ? from : NULL,
                                      .to = order >= 0 ? to : NULL};
    return CA_OK;
}

enum ca_code differences_next_key(struct differences *differences, struct difference *difference)
{
    differences->is_comparing = true;
    differences->form = SCAN_OUTLINE;
    if (differences->has_unchanged_key && !differences->has_tried_to_skip && !differences->is_key &&
        (needs_page(&differences->from) || needs_page(&differences->to)))
        try_to_skip(differences, bytes_span(&differences->last_key));
    enum ca_code code = pair_rows(differences, difference);
    if (code != CA_OK)
        return code;
    bytes_assign(&differences->last_key, difference->key);
    if (difference->from != NULL && difference->to != NULL &&
        difference->from->id == difference->to->id && !prefix_marker_is_key(difference->key)) {
        differences->has_unchanged_key |= !row_is_lock(difference->from);
        return CA_OK;
    }
    code = differences_load(differences, &differences->from, &difference->from);
    if (code == CA_OK)
        code = differences_load(differences, &differences->to, &difference->to);
    if (code == CA_OK)
        difference->parts = differences_compare(difference->from, difference->to);
    return code;
}

/* Sets `deletes_private` if a private key that sorts after `key` is deleted. The `to` side is read
 * no further than the last private key on the `from` side. */
static enum ca_code find_private_deletion(struct differences *differences, struct span key)
{
    char after[CHANGE_KEY_MAX + 1];
    SCOPED(differences)
    ahead = {.ca = differences->ca,
             .prefix = differences->prefix,
             .after = after,
             .form = SCAN_KEYS,
             .from.point = differences->from.point,
             .to.point = differences->to.point};
    struct difference next;
    const struct ca_row *from;
    enum ca_code code = CA_OK;
    span_to_string(after, sizeof after, key);
    if (differences->skips ||
        (!differences->has_tried_to_skip && !is_last_page(differences->from.page)))
        try_to_skip(&ahead, key);
    while (code == CA_OK && !differences->deletes_private &&
           (code = differences_peek(&ahead, &ahead.from, &from)) == CA_OK && from != NULL)
        if (!row_is_private(from))
            ahead.from.next++;
        else if ((code = pair_rows(&ahead, &next)) == CA_OK)
            differences->deletes_private = next.to == NULL;
    return code;
}

enum ca_code differences_check_move(struct differences *differences, struct difference *difference)
{
    enum ca_code code = CA_OK;
    differences->deletes_private |= difference->to == NULL && row_is_private(difference->from);
    if (difference->from != NULL)
        return CA_OK;
    if (!differences->is_key && !differences->has_looked_ahead)
        code = find_private_deletion(differences, difference->key);
    differences->has_looked_ahead = true;
    difference->may_be_private = differences->deletes_private;
    return code;
}

enum ca_code differences_next(struct differences *differences, struct difference *difference)
{
    enum ca_code code;
    do
        code = differences_next_key(differences, difference);
    while (code == CA_OK && difference->parts == 0);
    return code == CA_OK ? differences_check_move(differences, difference) : code;
}

void differences_close(struct differences *differences)
{
    side_close(&differences->from);
    side_close(&differences->to);
    bytes_close(&differences->last_key);
    string_table_close(&differences->changed.table);
}

/* ---- describing a difference ----------------------------------------------------------------- */

const char *difference_part_name(unsigned bit)
{
    static const char *const names[DIFFERENCE_PARTS] = {"data", "type", "ctype", "tags", "headers"};
    return names[bit];
}

void difference_write_parts(const struct difference *difference, struct json_out *json)
{
    json_out_begin(json, "differs", '[');
    for (unsigned bit = 0; bit < DIFFERENCE_PARTS; bit++)
        if (difference->parts & (1U << bit))
            json_out_string(json, NULL, difference_part_name(bit));
    json_out_end(json, ']');
}

struct span difference_data(const struct ca_row *row)
{
    return row != NULL ? SPAN_OF(row->data) : SPAN("", 0);
}

bool difference_is_private(const struct difference *difference)
{
    return difference->keeps_mark || row_is_private(difference->from) ||
           row_is_private(difference->to);
}

bool difference_is_secret(const struct difference *difference)
{
    return difference->keeps_mark || difference->may_be_private ||
           row_is_secret(difference->from) || row_is_secret(difference->to);
}

bool difference_is_relayed(const struct difference *difference)
{
    return row_is_relayed(difference->from != NULL ? difference->from : difference->to);
}

static bool is_text(struct span data)
{
    return data.size == 0 || (utf8_is_valid(data) && memchr(data.data, '\0', data.size) == NULL);
}

bool difference_hunks(const struct difference *difference, struct bytes *hunks)
{
    struct span from = difference_data(difference->from), to = difference_data(difference->to);
    if (span_equal(from, to))
        return true;
    if (!is_text(from) || !is_text(to))
        return false;
    unified_diff(from, to, hunks);
    return true;
}
