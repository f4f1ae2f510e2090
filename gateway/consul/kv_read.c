#include "gateway/consul/kv_read.h"

#include "client/private.h"
#include "common/utf8.h"
#include "gateway/consul/key_parts.h"
#include "gateway/consul/query.h"
#include "gateway/consul/consul_wire.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/key_tree.h"
#include "delivery/format/release_plan.h"

#include <stdio.h>

enum { ROWS_MAX = 10000, REPLY_BYTES_MAX = 64 << 20 };

static struct span key_of(const struct ca_row *row)
{
    return SPAN(row->key.data, row->key.size);
}

/* Writes a key as a Consul entry in JSON. The Session field is omitted if the session no longer
 * holds the lock. A gateway that may not read `_consul/` cannot check the lock, so it includes the
 * field rather than report the key as unlocked. */
static enum ca_code write_entry(struct json_out *json, const struct ca_row *row, struct ca *ca,
                                struct ca_point *at)
{
    struct consul_entry entry = consul_entry_of_row(row);
    char name[CONSUL_NAME_MAX];
    struct ca_page *held = NULL;
    enum ca_code code = CA_OK;
    if (entry.session.size > 0)
        code = ca_get_key_at(ca, consul_held_key(entry.session, entry.key, name), at, &held);
    ca_page_close(held);
    if (code == CA_NOT_FOUND)
        entry.session = (struct span){0};
    else if (code != CA_OK && strcmp(ca_last_error(ca)->name, err_name(ERR_DENIED)) != 0)
        return code;
    consul_entry_write(json, NULL, &entry);
    return CA_OK;
}

/* ---- one key --------------------------------------------------------------------------------- */

/* `at` may be NULL if the row names no session. */
static enum ca_code write_key(struct http_request *request, const struct ca_row *row, struct ca *ca,
                              struct ca_point *at)
{
    struct http_reply *reply = &request->reply;
    struct json_out json = {.to = &reply->body};
    if (request->consul.raw) {
        bytes_append(&reply->body, row->data.data, row->data.size);
        snprintf(reply->type, sizeof reply->type, "text/plain");
        return CA_OK;
    }
    json_out_begin(&json, NULL, '[');
    enum ca_code code = write_entry(&json, row, ca, at);
    json_out_end(&json, ']');
    return code;
}

static enum ca_code read_key(struct http_request *request, struct ca *ca, struct ca_point *at)
{
    struct ca_page *page;
    enum ca_code code = ca_get_key_at(ca, (const char *)request->consul.key.data, at, &page);
    if (code == CA_NOT_FOUND) {
        request->reply.status = HTTP_NOT_FOUND;
        return CA_OK;
    }
    if (code == CA_OK)
        code = write_key(request, ca_page_row(page, 0), ca, at);
    ca_page_close(page);
    return code;
}

/* Reads a key without first searching for its newest change: an existing key carries its own index,
 * so one read is enough. Returns CA_NOT_FOUND if the key is absent, or has a lock that must be
 * checked. The caller then falls back to the search. */
static enum ca_code read_current_key(struct http_request *request, struct ca *ca,
                                     uint64_t *newest_id)
{
    struct ca_page *page;
    enum ca_code code = ca_get_key(ca, (const char *)request->consul.key.data, &page);
    if (code != CA_OK)
        return code;
    const struct ca_row *row = ca_page_row(page, 0);
    *newest_id = row->id;
    bool has_lock = !request->consul.raw && consul_entry_of_row(row).session.size > 0;
    code = has_lock ? CA_NOT_FOUND : write_key(request, row, ca, NULL);
    ca_page_close(page);
    return code;
}

/* ---- a prefix -------------------------------------------------------------------------------- */

struct listing {
    struct http_request *request;
    struct ca *ca;
    struct ca_point *at;
    struct json_out json;
    struct bytes prefix;   /* followed by a NUL */
    struct bytes position; /* the next scan starts after this key */
    /* Keys under this prefix are skipped. The prefix either contains internal keys, or is a folder
     * (see folder_of) that is already in the reply. */
    struct bytes skipped;
    uint32_t rows; /* the row limit of the next scan */
    bool at_end, has_items;
};

static void listing_close(struct listing *listing)
{
    bytes_close(&listing->prefix);
    bytes_close(&listing->position);
    bytes_close(&listing->skipped);
}

/* Returns the key up to the first separator after the prefix, or an empty span. */
static struct span folder_of(const struct consul_params *params, struct span key)
{
    struct span separator = params->separator;
    if (!params->keys || separator.size == 0)
        return (struct span){0};
    const uint8_t *found = memmem(key.data + params->key.size, key.size - params->key.size,
                                  separator.data, separator.size);
    struct span folder = SPAN(key.data, found != NULL ? found - key.data + separator.size : 0);
    return utf8_is_valid(folder) ? folder : (struct span){0};
}

static bool is_skipped(const struct listing *listing, struct span key)
{
    return listing->skipped.size > 0 && span_starts_with(key, bytes_span(&listing->skipped));
}

static enum ca_code add_row(struct listing *listing, const struct ca_row *row)
{
    const struct consul_params *params = &listing->request->consul;
    struct span key = key_of(row);
    if (is_skipped(listing, key))
        return CA_OK;
    if (consul_key_is_hidden(key)) {
        bool is_ours = span_starts_with(key, SPAN_TEXT(CONSUL_ROOT));
        bytes_assign(&listing->skipped, SPAN_TEXT(is_ours ? CONSUL_ROOT : RELEASE_ROOT));
        return CA_OK;
    }
    listing->has_items = true;
    if (!params->keys)
        return write_entry(&listing->json, row, listing->ca, listing->at);
    struct span folder = folder_of(params, key);
    bytes_assign(&listing->skipped, folder);
    json_out_text(&listing->json, NULL, folder.size > 0 ? folder : key);
    return CA_OK;
}

static enum ca_code read_page(struct listing *listing)
{
    struct ca_page *page;
    struct ca_page_info info;
    if (key_tree_seek_past(bytes_span(&listing->skipped), &listing->position))
        listing->rows = KEY_TREE_ROWS_AFTER_SEEK;
    const struct ca_scan scan = {
        .prefix = (const char *)listing->prefix.data,
        .after = listing->position.size > 0 ? (const char *)listing->position.data : NULL,
        .after_size = listing->position.size,
        .limit = listing->rows};
    enum ca_code code = reads_scan_at(
        listing->ca, &scan,
        (struct scan_choice){.form = listing->request->consul.keys ? SCAN_KEYS : SCAN_VALUES},
        listing->at, &page);
    if (code != CA_OK)
        return code;
    for (uint32_t i = 0; i < ca_page_count(page) && code == CA_OK; i++)
        code = add_row(listing, ca_page_row(page, i));
    ca_page_info(page, &info);
    listing->at_end = info.at_end;
    bytes_assign(&listing->position, SPAN(info.next_key, info.next_key_size));
    listing->rows = (uint32_t)min_u64(4 * (uint64_t)listing->rows, ROWS_MAX);
    ca_page_close(page);
    return code;
}

/* Returns true if an empty result is a 404. As in Consul, the exception is ?keys with an empty
 * prefix, which returns an empty list. */
static bool is_empty_404(const struct consul_params *params)
{
    return !params->keys || params->key.size > 0;
}

/* Lists the keys under `part`, a sub-prefix of the requested prefix that the token may read. Does
 * nothing if `part` lies within a folder that is already in the reply. */
static enum ca_code read_part(struct listing *listing, struct span part)
{
    enum ca_code code = CA_OK;
    bytes_clear(&listing->prefix);
    bytes_append_string(&listing->prefix, part);
    bytes_clear(&listing->position);
    listing->rows = ROWS_MAX;
    listing->at_end = is_skipped(listing, part);
    while (code == CA_OK && !listing->at_end && listing->json.to->size < REPLY_BYTES_MAX)
        code = read_page(listing);
    return code;
}

static enum ca_code read_prefix(struct http_request *request, struct ca *ca, struct ca_point *at)
{
    struct http_reply *reply = &request->reply;
    SCOPED(listing)
    listing = {.request = request, .ca = ca, .at = at, .json.to = &reply->body};
    struct texts parts;
    key_parts_find(request->rights, request->consul.key, &parts);
    json_out_begin(&listing.json, NULL, '[');
    for (uint32_t i = 0; i < parts.count; i++) {
        enum ca_code code = read_part(&listing, parts.at[i]);
        if (code != CA_OK)
            return code;
    }
    json_out_end(&listing.json, ']');
    if (reply->body.size > REPLY_BYTES_MAX) {
        consul_wire_fail(request, HTTP_TOO_LARGE,
                         "The reply is too large: it has more than 64 MiB; list a longer prefix");
    } else if (!listing.has_items && is_empty_404(&request->consul)) {
        http_reply_close(reply);
        reply->status = HTTP_NOT_FOUND;
    }
    return CA_OK;
}

/* To make an internal key (see consul_key_is_hidden) look absent, a request for it is handled as a
 * prefix listing, which skips such keys. */
enum http_next consul_kv_read_start(struct http_request *request)
{
    const struct consul_params *params = &request->consul;
    struct consul_query query = {.keys.text = params->key,
                                 .skips_hidden = true,
                                 .is_empty_404 = is_empty_404(params),
                                 .read = read_key,
                                 .read_current = read_current_key};
    bool is_listing = params->keys || params->recurse;
    query.is_filtered = is_listing && !rights_read_keys(request->rights, params->key) &&
                        request->rights->read_keys.list.count > 0;
    if (is_listing || consul_key_is_hidden(params->key)) {
        query.keys.is_prefix = true;
        query.read = read_prefix;
        query.read_current = NULL;
    }
    if (!query.is_filtered && !key_params_allow_all(request, query.keys.text, "a read under /v1/"))
        return HTTP_REPLY;
    return consul_query_start(request, &query);
}
