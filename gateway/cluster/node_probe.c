#include "gateway/cluster/node_probe.h"

#include "delivery/format/row_header.h"
#include "doctor/status_counter.h"
#include "protocol/export/change_json.h"

#include <stdio.h>

/* Truncates the data of a change to at most WATCH_DATA_BYTES. The web page shows only the
 * beginning, so there is no point in sending the rest to every viewer every second. */
static void cut_data(struct change *change)
{
    size_t size = WATCH_DATA_BYTES;
    if (change->data.size <= size)
        return;
    while (size > WATCH_DATA_BYTES - 4 && (change->data.data[size] & 0xc0) == 0x80)
        size--; /* do not split a UTF-8 character */
    change->data.size = size;
    change->ctype = SPAN_TEXT("text/plain"); /* truncated data is no longer valid JSON */
}

struct listing {
    struct bytes *out;
    uint64_t below; /* id of the last change that was added */
    uint32_t count;
};

static void add_change(struct listing *listing, const struct ca_row *row, bool has_data)
{
    char size[32];
    struct change change;
    if (row->id >= listing->below || listing->count == WATCH_CHANGES)
        return;
    cluster_access_change(row, &change);
    cut_data(&change);
    if (!has_data || row_is_secret(row)) {
        snprintf(size, sizeof size, "%llu bytes", (unsigned long long)row->data_size);
        change.data = SPAN_TEXT(size);
    }
    bytes_append(listing->out, ",", listing->count > 0);
    change_json_write(row->id, row->ts, &change, listing->out);
    listing->below = row->id;
    listing->count++;
}

static void add_page(struct listing *listing, struct ca *ca, bool has_data)
{
    const struct ca_query query = {.last = true,
                                   .reverse = true,
                                   .limit = WATCH_CHANGES,
                                   .bytes = 64 << 10,
                                   .headers_only = !has_data};
    struct ca_page *page;
    if (ca_list(ca, &query, &page) != CA_OK)
        return;
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        add_change(listing, ca_page_row(page, i), has_data);
    ca_page_close(page);
}

/* Lists the latest changes. If large changes fill the first page, the older ones are listed without
 * their data. */
static void add_changes(struct ca *ca, struct bytes *out)
{
    struct listing listing = {.out = out, .below = UINT64_MAX};
    add_page(&listing, ca, true);
    if (listing.count > 0 && listing.count < WATCH_CHANGES && listing.below > 1)
        add_page(&listing, ca, false);
}

void node_probe_ask(struct cluster_handle *handle, bool any_node, struct node_reply *reply)
{
    struct ca *ca = cluster_handle_get(handle);
    if (ca == NULL) {
        reply->error.code = CA_NOMEM;
        return;
    }
    reply->replied = status_counters_ask(ca, any_node ? -1 : 0, &reply->state) == CA_OK;
    if (!reply->replied) {
        reply->error = *ca_last_error(ca);
        return;
    }
    add_changes(ca, &reply->changes);
    reply->has_members =
        reply->state.cluster[0] != '\0' && ca_members(ca, NULL, 0, 0, 0, &reply->members) == CA_OK;
}

void node_reply_close(struct node_reply *reply)
{
    ca_status_close(&reply->state);
    bytes_close(&reply->changes);
}
