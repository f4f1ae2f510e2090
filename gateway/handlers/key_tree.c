#include "gateway/handlers/key_tree.h"

#include "common/clock.h"
#include "gateway/cluster/read_job.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/version_json.h"

/* The highest Unicode character, U+10FFFF. It is appended to a folder's name to seek past the
 * folder's keys. The byte 0xff cannot be used for this, because scans accept only valid UTF-8. */
#define LAST_CHARACTER "\xf4\x8f\xbf\xbf"

enum { ROWS_MAX = 10000, REPLY_BYTES = 1 << 20 };

struct listing {
    struct http_request *request;
    /* `text` is the search string. If it is empty, the request lists one level of the tree. */
    struct span prefix, text;
    struct bytes position; /* all keys up to and including this key have been processed */
    struct bytes folder;   /* the most recently listed folder */
    struct bytes last;     /* the last key or folder of this page */
    struct bytes folders_text, keys_text;
    struct json_out folders, keys; /* JSON writers for `folders_text` and `keys_text` */
    /* `room` is the number of entries that still fit on the page. `rows` is the row limit of the
     * next scan. */
    uint32_t room, rows;
    uint64_t examined;         /* the number of keys read for this page */
    uint64_t examined_to_last; /* the value of `examined` when `last` was listed */
    bool at_end, is_full;
};

static void listing_close(struct listing *listing)
{
    bytes_close(&listing->position);
    bytes_close(&listing->folder);
    bytes_close(&listing->last);
    bytes_close(&listing->folders_text);
    bytes_close(&listing->keys_text);
}

/* Returns the folder directly below the listed prefix that contains `key`. For the prefix "a/" and
 * the key "a/b/c", the result is "a/b/". Returns an empty span if the key is in no such folder, or
 * if the request is a search. */
static struct span folder_of(const struct listing *listing, struct span key)
{
    size_t from = listing->prefix.size;
    if (listing->text.size > 0 || key.size <= from || !span_starts_with(key, listing->prefix))
        return SPAN("", 0);
    const uint8_t *slash = memchr(key.data + from, '/', key.size - from);
    return SPAN(key.data, slash != NULL ? (size_t)(slash - key.data) + 1 : 0);
}

static bool is_folder(const struct listing *listing, struct span key)
{
    return key.size > 0 && folder_of(listing, key).size == key.size;
}

static bool is_in_listed_folder(const struct listing *listing, struct span key)
{
    return listing->folder.size > 0 && span_starts_with(key, bytes_span(&listing->folder));
}

static uint8_t lowercase(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

static bool contains(struct span key, struct span text)
{
    for (size_t start = 0; start + text.size <= key.size; start++) {
        size_t at = 0;
        while (at < text.size && lowercase(key.data[start + at]) == lowercase(text.data[at]))
            at++;
        if (at == text.size)
            return true;
    }
    return false;
}

static bool is_readable(const struct listing *listing, const struct ca_row *row)
{
    struct change change;
    cluster_access_change(row, &change);
    return rights_read_version(listing->request->rights, &change);
}

/* Adds the row's key or folder to the page, if it should be listed. Returns false if the row
 * belongs to the next page. */
static bool add_row(struct listing *listing, const struct ca_row *row, struct span key)
{
    struct span folder = folder_of(listing, key);
    listing->examined++;
    if (is_in_listed_folder(listing, key) || !contains(key, listing->text) ||
        !is_readable(listing, row))
        return true;
    if (listing->room == 0 || listing->keys_text.size + listing->folders_text.size > REPLY_BYTES)
        return false;
    listing->room--;
    listing->examined_to_last = listing->examined;
    bytes_assign(&listing->last, folder.size > 0 ? folder : key);
    if (folder.size > 0) {
        json_out_text(&listing->folders, NULL, folder);
        bytes_assign(&listing->folder, folder);
    } else {
        version_json_write(&listing->keys, NULL, row, NULL);
    }
    return true;
}

static void add_page(struct listing *listing, const struct ca_page *page)
{
    struct ca_page_info info;
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        struct span key = SPAN(row->key.data, row->key.size);
        listing->is_full = !add_row(listing, row, key);
        bytes_assign(&listing->position, listing->is_full ? bytes_span(&listing->last) : key);
        if (listing->is_full)
            return;
    }
    ca_page_info(page, &info);
    listing->at_end = info.at_end;
    if (!info.at_end)
        bytes_assign(&listing->position, SPAN(info.next_key, info.next_key_size));
}

bool key_tree_seek_past(struct span folder, struct bytes *position)
{
    SCOPED(bytes) end = {0};
    if (folder.size == 0 || !span_starts_with(bytes_span(position), folder))
        return false;
    bytes_append_span(&end, folder);
    bytes_append_span(&end, SPAN_TEXT(LAST_CHARACTER));
    if (end.size > CHANGE_KEY_MAX || span_compare(bytes_span(&end), bytes_span(position)) < 0)
        return false;
    bytes_assign(position, bytes_span(&end));
    return true;
}

static enum ca_code read_page(struct listing *listing, struct ca *ca)
{
    struct ca_page *page;
    if (key_tree_seek_past(bytes_span(&listing->folder), &listing->position))
        listing->rows = KEY_TREE_ROWS_AFTER_SEEK;
    *bytes_reserve(&listing->position, 1) = '\0';
    const struct ca_scan scan = {
        .prefix = (const char *)listing->prefix.data,
        .after = listing->position.size > 0 ? (const char *)listing->position.data : NULL,
        .after_size = listing->position.size,
        .limit = listing->rows};
    enum ca_code code = ca_scan(ca, &scan, &page);
    if (code != CA_OK)
        return code;
    add_page(listing, page);
    ca_page_close(page);
    listing->rows = (uint32_t)min_u64(4 * (uint64_t)listing->rows, ROWS_MAX);
    return CA_OK;
}

/* Returns true if the page is complete, because no keys remain, the page is full, or the deadline
 * has passed.
 *
 * The deadline is ignored while the scan position equals the name of a folder that has not been
 * listed yet. This can happen if a deleted or unreadable key has a name such as "a/". If the page
 * ended there, the next request would pass "a/" as `after`, and would skip the whole folder. */
static bool is_done(const struct listing *listing, uint64_t deadline_us)
{
    struct span position = bytes_span(&listing->position);
    if (listing->at_end || listing->is_full)
        return true;
    return clock_now_us() >= deadline_us &&
           (is_in_listed_folder(listing, position) || !is_folder(listing, position));
}

static void write_array(struct json_out *json, const char *name, const struct bytes *items)
{
    json_out_begin(json, name, '[');
    bytes_append_span(json->to, bytes_span(items));
    json_out_end(json, ']');
}

static void write_listing(const struct listing *listing)
{
    struct json_out json = {.to = &listing->request->reply.body};
    struct span position = bytes_span(&listing->position);
    json_out_begin(&json, NULL, '{');
    if (listing->text.size == 0)
        write_array(&json, "folders", &listing->folders_text);
    else
        json_out_number(&json, "examined",
                        listing->is_full ? listing->examined_to_last : listing->examined);
    write_array(&json, "keys", &listing->keys_text);
    json_out_flag(&json, "atEnd", listing->at_end);
    json_out_text(&json, "next",
                  is_in_listed_folder(listing, position) ? bytes_span(&listing->folder) : position);
    json_out_end_line(&json, '}');
}

static bool read_listing(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    struct ca *ca = reader_handle(reader);
    uint64_t deadline_us = read_job_deadline_us(reader);
    SCOPED(listing)
    listing = {.request = request,
               .prefix = params->text[PARAM_PREFIX],
               .text = params->text[PARAM_TEXT],
               .room = params_limit(params),
               .rows = (uint32_t)min_u64(params_limit(params) + 1, ROWS_MAX)};
    listing.folders.to = &listing.folders_text;
    listing.keys.to = &listing.keys_text;
    bytes_assign(&listing.position, params->text[PARAM_AFTER]);
    if (is_folder(&listing, params->text[PARAM_AFTER]))
        bytes_assign(&listing.folder, params->text[PARAM_AFTER]);
    do {
        if (ca == NULL || read_page(&listing, ca) != CA_OK)
            return read_job_fail(request, reader, ca);
    } while (!is_done(&listing, deadline_us));
    write_listing(&listing);
    return true;
}

enum http_next key_tree_start(struct http_request *request)
{
    return key_params_allow_listing(request) ? read_job_submit(request, read_listing) : HTTP_REPLY;
}
