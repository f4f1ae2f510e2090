#include "delivery/diff/differences.h"

#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/prefix_marker.h"
#include "delivery/format/row_header.h"
#include "delivery/format/row_lock.h"
#include "delivery/diff/unified_diff.h"
#include "protocol/log/change.h"

enum { PAGE_ROWS = 10000, FIRST_PAGE_BYTES = 64 << 10, LOAD_BYTES = 4 << 20 };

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

/* Replaces `*page` with the one that follows it, or with the first one. */
static enum ca_code read_page(const struct differences *differences, struct scan_choice choice,
                              uint32_t bytes, struct ca_point *point, struct ca_page **page)
{
    struct ca_page_info info = {.next_key = differences->after};
    struct ca_page *next;
    if (*page != NULL)
        ca_page_info(*page, &info);
    const struct ca_scan scan = {.prefix = differences->prefix,
                                 .after = info.next_key,
                                 .after_size = info.next_key_size,
                                 .limit = PAGE_ROWS,
                                 .bytes = bytes};
    enum ca_code code = reads_scan_at(differences->ca, &scan, choice, point, &next);
    if (code == CA_OK) {
        ca_page_close(*page);
        *page = next;
    }
    return code;
}

static enum ca_code peek_prefix(const struct differences *differences,
                                struct differences_side *side)
{
    struct changed_keys *only = differences->only;
    for (;;) {
        const struct ca_row *row = side->page != NULL ? ca_page_row(side->page, side->next) : NULL;
        if (row != NULL && only != NULL &&
            string_table_find(&only->table, SPAN_OF(row->key)) == STRING_TABLE_NONE) {
            side->next++;
            continue;
        }
        if (row != NULL || (side->page != NULL && is_last_page(side->page)))
            return CA_OK;
        const struct scan_choice choice = {.form = differences->form,
                                           .keys = only != NULL ? changed_keys_array(only)
                                                                : (struct ca_bytes){0}};
        enum ca_code code = read_page(differences, choice, 0, &side->point, &side->page);
        if (code != CA_OK)
            return code;
        side->next = 0;
    }
}

enum ca_code differences_peek(const struct differences *differences, struct differences_side *side,
                              const struct ca_row **row)
{
    enum ca_code code = (differences->is_key ? peek_key : peek_prefix)(differences, side);
    *row = code == CA_OK && side->page != NULL ? ca_page_row(side->page, side->next) : NULL;
    return code;
}

static bool lacks_value(const struct ca_row *row)
{
    return row != NULL && row->data.size < row->data_size;
}

/* Returns the first row from `key` on in the page of values, or NULL. */
static const struct ca_row *find_value(struct differences_side *side, struct span key)
{
    const struct ca_row *row = NULL;
    while (side->values != NULL && (row = ca_page_row(side->values, side->next_value)) != NULL &&
           span_compare(SPAN_OF(row->key), key) < 0)
        side->next_value++;
    return row;
}

enum ca_code differences_load(struct differences *differences,
                              bool (*is_needed)(const void *owner, const struct ca_row *row),
                              const void *owner, const struct ca_row **row)
{
    struct differences_side *side = &differences->from;
    if (!lacks_value(*row))
        return CA_OK;
    struct span key = SPAN_OF((*row)->key);
    const struct ca_row *found = find_value(side, key);
    if (found != NULL && span_equal(SPAN_OF(found->key), key)) {
        *row = found;
        return CA_OK;
    }
    SCOPED(changed_keys) keys = {0};
    uint64_t bytes = 0;
    for (uint32_t slot = side->next; slot < ca_page_count(side->page) && bytes < LOAD_BYTES;
         slot++) {
        const struct ca_row *later = ca_page_row(side->page, slot);
        if (later != *row && !(is_needed != NULL && lacks_value(later) && is_needed(owner, later)))
            continue;
        bytes += changed_keys_add(&keys, SPAN_OF(later->key)) ? later->data_size : LOAD_BYTES;
    }
    const struct scan_choice choice = {.keys = changed_keys_array(&keys)};
    enum ca_code code;
    ca_page_close(side->values);
    side->values = NULL;
    do {
        side->next_value = 0;
        code = read_page(differences, choice, LOAD_BYTES, &side->point, &side->values);
    } while (code == CA_OK && (*row = find_value(side, key)) == NULL &&
             !is_last_page(side->values));
    return code;
}

enum ca_code differences_find_head(struct ca *ca, struct ca_point *point)
{
    struct ca_head head;
    enum ca_code code = ca_head(ca, &head);
    if (code == CA_OK)
        *point = (struct ca_point){.id = head.id};
    return code;
}

/* Requires the same history id (the lineage of the log) for both points, so that a restore from a
 * backup between the two reads is detected. */
static void share_history(struct differences *differences)
{
    memcpy(differences->to.point.history, differences->from.point.history,
           sizeof differences->to.point.history);
}

/* Finds the rows of the next key, and does not compare them. */
static enum ca_code pair_rows(struct differences *differences, struct difference *difference)
{
    const struct ca_row *from, *to;
    enum ca_code code = differences_peek(differences, &differences->from, &from);
    if (code != CA_OK)
        return code;
    share_history(differences);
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

static bool is_unchanged(const struct difference *pair)
{
    return pair->from != NULL && pair->to != NULL && pair->from->id == pair->to->id;
}

static bool has_row_or_ends(const struct differences_side *side)
{
    return side->next < ca_page_count(side->page) || is_last_page(side->page);
}

/* Adds the keys of the first pages that have changed or are markers. Returns false if they are too
 * many, or if only later pages can decide `has_unchanged_key`. */
static bool choose_from_first_pages(struct differences *differences, bool is_whole,
                                    bool *lacks_values)
{
    bool has_room = true;
    struct difference pair;
    while (has_row_or_ends(&differences->from) && has_row_or_ends(&differences->to) &&
           pair_rows(differences, &pair) == CA_OK) {
        if (is_unchanged(&pair) && !prefix_marker_is_key(pair.key)) {
            differences->has_unchanged_key |= !row_is_lock(pair.from);
            continue;
        }
        *lacks_values |= lacks_value(pair.from) || lacks_value(pair.to);
        has_room = has_room && changed_keys_add(&differences->own, pair.key);
    }
    return has_room && (differences->has_unchanged_key || is_whole);
}

/* Reads a short outline of both states. If that is not enough for the comparison, starts again, and
 * reads only the keys that have changed, or else all. */
static enum ca_code choose_keys(struct differences *differences)
{
    const struct scan_choice outline = {.form = SCAN_OUTLINE};
    struct differences_side *from = &differences->from, *to = &differences->to;
    struct changed_keys *keys = &differences->own;
    enum ca_code code =
        read_page(differences, outline, FIRST_PAGE_BYTES, &from->point, &from->page);
    share_history(differences);
    if (code != CA_OK ||
        (code = read_page(differences, outline, FIRST_PAGE_BYTES, &to->point, &to->page)) != CA_OK)
        return code;
    bool is_whole = is_last_page(from->page) && is_last_page(to->page), lacks_values = false;
    bool skips = choose_from_first_pages(differences, is_whole, &lacks_values);
    from->next = to->next = 0;
    differences->has_begun = true;
    if (is_whole && !lacks_values)
        return CA_OK;
    struct ca *ca = differences->ca;
    if (skips && !is_whole)
        skips =
            changed_keys_add_from_log(keys, ca, differences->prefix, &from->point, &to->point) &&
            (!differences->needs_markers ||
             changed_keys_add_markers(keys, ca, differences->prefix, from->point));
    differences->only = skips ? keys : NULL;
    ca_page_close(from->page);
    ca_page_close(to->page);
    from->page = to->page = NULL;
    return CA_OK;
}

enum ca_code differences_next_key(struct differences *differences, struct difference *difference)
{
    enum ca_code code =
        differences->has_begun || differences->is_key ? CA_OK : choose_keys(differences);
    if (code == CA_OK)
        code = pair_rows(differences, difference);
    if (code == CA_OK && !is_unchanged(difference))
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
             .only = differences->only,
             .from.point = differences->from.point,
             .to.point = differences->to.point};
    struct difference next;
    const struct ca_row *from;
    enum ca_code code = CA_OK;
    span_to_string(after, sizeof after, key);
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
    ca_page_close(differences->from.page);
    ca_page_close(differences->to.page);
    ca_page_close(differences->from.values);
    differences->from.page = differences->to.page = differences->from.values = NULL;
    changed_keys_close(&differences->own);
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
