#include "delivery/format/prefix_marker.h"

#include "common/err.h"
#include "common/json_out.h"
#include "common/json_scan.h"
#include "common/text.h"

enum { ENTRIES_STEP = 256 };

static struct span directory_of(const struct prefix_markers *markers, uint32_t number)
{
    struct span key = string_table_text(&markers->keys, number);
    return SPAN(key.data, key.size - strlen(PREFIX_MARKER_NAME));
}

static struct prefix_markers_entry *add_key(struct prefix_markers *markers, struct span key)
{
    uint32_t count = markers->keys.count, number = string_table_add(&markers->keys, key);
    if (number == count && count % ENTRIES_STEP == 0)
        markers->entries =
            bytes_resize(markers->entries, count + ENTRIES_STEP, sizeof *markers->entries);
    if (number == count)
        markers->entries[number] = (struct prefix_markers_entry){0};
    return &markers->entries[number];
}

static void add_directory(struct prefix_markers *markers, struct span directory)
{
    SCOPED(bytes) key = {0};
    prefix_marker_key(directory, &key);
    add_key(markers, bytes_span(&key));
}

const char *prefix_marker_key(struct span prefix, struct bytes *key)
{
    bytes_assign(key, prefix);
    bytes_append_string(key, SPAN_TEXT(PREFIX_MARKER_NAME));
    key->size--;
    return (const char *)key->data;
}

bool prefix_marker_is_key(struct span key)
{
    return span_ends_with(key, SPAN_TEXT("/" PREFIX_MARKER_NAME));
}

void prefix_marker_encode(const struct prefix_marker *marker, struct bytes *json)
{
    struct json_out out = {.to = json};
    json_out_begin(&out, NULL, '{');
    if (marker->has_base) {
        json_out_number(&out, "base", marker->base);
        json_out_string(&out, "tree", marker->tree);
    }
    json_out_end(&out, '}');
}

struct prefix_marker prefix_marker_decode(struct span json)
{
    struct prefix_marker marker = {0};
    struct json_fault fault;
    struct span name, value;
    if (!json_check(json, &fault) || json_trim(json).data[0] != '{')
        return marker;
    for (struct span rest = json_trim(json); json_next_member(&rest, &name, &value);) {
        if (span_is(name, "\"base\""))
            marker.has_base = parse_u64(value, &marker.base);
        else if (span_is(name, "\"tree\"") && value.data[0] == '"')
            span_to_string(marker.tree, sizeof marker.tree, SPAN(value.data + 1, value.size - 2));
    }
    return marker;
}

/* ---- the markers under a prefix -------------------------------------------------------------- */

void prefix_markers_open(struct prefix_markers *markers, const char *prefix)
{
    *markers = (struct prefix_markers){0};
    add_directory(markers, SPAN_TEXT(prefix));
}

void prefix_markers_close(struct prefix_markers *markers)
{
    string_table_close(&markers->keys);
    bytes_free(markers->entries);
    *markers = (struct prefix_markers){0};
}

bool prefix_markers_note(struct prefix_markers *markers, struct span key, uint64_t id,
                         struct span value)
{
    if (!prefix_marker_is_key(key))
        return false;
    *add_key(markers, key) = (struct prefix_markers_entry){id, prefix_marker_decode(value)};
    markers->found_count++;
    return true;
}

/* Stops at a double slash. In a key such as NAME//0, NAME is not a directory, but a large file that
 * is stored in several keys (split_file.h). */
void prefix_markers_cover(struct prefix_markers *markers, struct span key)
{
    for (size_t at = directory_of(markers, 0).size; at + 1 < key.size; at++) {
        if (key.data[at] == '/' && key.data[at + 1] == '/')
            return;
        if (key.data[at] == '/')
            add_directory(markers, SPAN(key.data, at + 1));
    }
}

uint32_t prefix_markers_find_foreign(const struct prefix_markers *markers, const char *tree)
{
    for (uint32_t i = 0; i < markers->keys.count; i++) {
        const struct prefix_marker *found = &markers->entries[i].found;
        if (found->has_base && (tree == NULL || strcmp(found->tree, tree) != 0))
            return i;
    }
    return STRING_TABLE_NONE;
}

/* If the directory's own marker has no base, the oldest base of its subdirectories is used, because
 * a directory is incomplete while any subdirectory is incomplete. */
uint64_t prefix_markers_base(const struct prefix_markers *markers, uint32_t number, uint64_t id)
{
    if (markers->entries[number].found.has_base)
        return markers->entries[number].found.base;
    for (uint32_t i = 0; markers->found_count > 0 && i < markers->keys.count; i++)
        if (markers->entries[i].found.has_base &&
            span_starts_with(directory_of(markers, i), directory_of(markers, number)))
            id = min_u64(id, markers->entries[i].found.base);
    return id;
}
