#include "delivery/publish/rollback.h"

#include "delivery/diff/private_history.h"
#include "delivery/publish/prefix_put.h"
#include "delivery/format/row_header.h"
#include "delivery/format/row_lock.h"
#include "protocol/wire.h"

#include <inttypes.h>
#include <stdio.h>

enum { HEADERS_MAX = 64 };

static enum ca_code keep_mark(const struct differences *differences, struct difference *difference)
{
    if (difference->to == NULL || row_is_private(difference->to))
        return CA_OK;
    if (difference->from == NULL)
        return row_is_lock(difference->to)
                   ? CA_OK
                   : private_history_of_file(differences->ca, differences->prefix, difference->key,
                                             &difference->keeps_mark);
    difference->keeps_mark = row_is_private(difference->from);
    if (difference->keeps_mark)
        difference->parts =
            differences_compare_except(difference->from, difference->to, PRIVATE_HEADER);
    return CA_OK;
}

/* Decides what the rollback does with one key. Locks are skipped, with one exception: if a Consul
 * session held the key at the rollback target and has since released it, the key's earlier value is
 * restored without the session. */
static enum rollback_action choose_action(const struct difference *difference)
{
    const struct ca_row *from = difference->from, *to = difference->to;
    if (difference->parts == 0 || prefix_marker_is_key(difference->key))
        return ROLLBACK_KEEP;
    if (row_is_lock(from))
        return ROLLBACK_SKIP;
    if (from == NULL || row_lock_of(to) != ROW_LOCK_SESSION)
        return row_is_lock(to) ? ROLLBACK_SKIP : ROLLBACK_RESTORE;
    return differences_compare_except(from, to, ROW_LOCK_SESSION_HEADER) != 0 ? ROLLBACK_RESTORE
                                                                              : ROLLBACK_KEEP;
}

static uint32_t add_header(struct bytes *pairs, struct span name, struct span value)
{
    wire_pack_text(pairs, name);
    wire_pack_text(pairs, value);
    return 1;
}

/* Returns false if the headers exceed the limits of a change. */
static bool encode_headers(const struct difference *difference, const char *point,
                           const char *undone, const char *message, struct bytes *headers)
{
    SCOPED(bytes) pairs = {0};
    uint32_t count = 0;
    struct ca_bytes rest = {0}, name, value;
    if (difference->to != NULL)
        rest = difference->to->headers;
    while (ca_header_next(&rest, &name, &value))
        if (!row_header_is_of_rollback(SPAN_OF(name)) &&
            !span_is(SPAN_OF(name), ROW_LOCK_SESSION_HEADER) &&
            !row_header_is_of_author(SPAN_OF(name)) &&
            !(difference->keeps_mark && span_is(SPAN_OF(name), PRIVATE_HEADER)))
            count += add_header(&pairs, SPAN_OF(name), SPAN_OF(value));
    if (difference->keeps_mark)
        count += add_header(&pairs, SPAN_TEXT(PRIVATE_HEADER), SPAN_TEXT(PRIVATE_VALUE));
    if (point != NULL)
        count += add_header(&pairs, SPAN_TEXT(ROLLBACK_HEADER), SPAN_TEXT(point));
    if (undone != NULL)
        count += add_header(&pairs, SPAN_TEXT(UNDO_HEADER), SPAN_TEXT(undone));
    if (message != NULL)
        count += add_header(&pairs, SPAN_TEXT(MESSAGE_HEADER), SPAN_TEXT(message));
    bytes_clear(headers);
    wire_pack_map(headers, count);
    bytes_append_span(headers, bytes_span(&pairs));
    return count <= HEADERS_MAX && headers->size <= CHANGE_HEADERS_MAX;
}

enum ca_code rollback_read_marker(struct differences *differences, struct prefix_marker *marker)
{
    SCOPED(bytes) key = {0};
    struct ca_page *page = NULL;
    const char *name = prefix_marker_key(SPAN_TEXT(differences->prefix), &key);
    if (differences->is_key || !prefix_marker_is_key(bytes_span(&key)) || key.size > CHANGE_KEY_MAX)
        return CA_OK;
    enum ca_code code = ca_get_key_at(differences->ca, name, &differences->to.point, &page);
    if (code != CA_OK)
        return code == CA_NOT_FOUND ? CA_OK : code;
    *marker = prefix_marker_decode(SPAN_OF(ca_page_row(page, 0)->data));
    ca_page_close(page);
    return CA_OK;
}

enum ca_code rollback_resolve_point(struct differences *differences, uint64_t *inside)
{
    struct prefix_marker marker = {0};
    enum ca_code code = rollback_read_marker(differences, &marker);
    if (marker.has_base) {
        *inside = differences->to.point.id;
        differences->to.point.id = marker.base;
    }
    return code;
}

enum ca_code rollback_next(struct differences *differences, struct difference *difference,
                           enum rollback_action *action)
{
    differences->needs_markers = true;
    enum ca_code code = differences_next_key(differences, difference);
    if (code == CA_OK)
        code = differences_check_move(differences, difference);
    if (code == CA_OK)
        code = keep_mark(differences, difference);
    if (code == CA_OK)
        *action = choose_action(difference);
    return code;
}

/* The headers that record the rollback are omitted if adding them would exceed the header limits.
 * The value is still restored. */
void rollback_change(const struct differences *differences, const struct difference *difference,
                     uint64_t undone_id, const char *message, struct bytes *headers,
                     struct change *change)
{
    char point[24], undone[24];
    snprintf(undone, sizeof undone, "%" PRIu64, undone_id);
    snprintf(point, sizeof point, "%" PRIu64, differences->to.point.id);
    if (!encode_headers(difference, point, undone_id != 0 ? undone : NULL, message, headers))
        (void)encode_headers(difference, NULL, NULL, NULL, headers);
    prefix_put_change(&(struct prefix_put){0}, difference, change);
    change->headers = bytes_span(headers);
}
