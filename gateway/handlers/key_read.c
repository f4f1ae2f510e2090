#include "gateway/handlers/key_read.h"

#include "common/json_out.h"
#include "gateway/handlers/change_data.h"
#include "gateway/cluster/read_job.h"
#include "protocol/export/change_json.h"

static void write_keys(struct http_request *request, const struct ca_page *page)
{
    struct json_out json = {.to = &request->reply.body};
    struct ca_page_info info;
    struct change change;
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "changes", '[');
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        cluster_access_change(row, &change);
        if (!rights_read_all(request->rights) &&
            !terms_let_read(&request->rights->read, &change.tags))
            continue;
        change_json_write(row->id, row->ts, &change, json_out_value(&json, NULL));
    }
    json_out_end(&json, ']');
    ca_page_info(page, &info);
    json_out_flag(&json, "atEnd", info.at_end);
    json_out_text(&json, "next", SPAN(info.next_key, info.next_key_size));
    json_out_number(&json, "lastId", info.last_id);
    json_out_end_line(&json, '}');
}

static bool read_keys(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    struct ca *ca = reader_handle(reader);
    struct ca_page *page;
    struct ca_scan scan = {.after = (const char *)params->text[PARAM_AFTER].data,
                           .prefix = (const char *)params->text[PARAM_PREFIX].data,
                           .limit = (uint32_t)params->number[PARAM_LIMIT]};
    if (ca == NULL || ca_scan(ca, &scan, &page) != CA_OK)
        return read_job_fail(request, reader, ca);
    write_keys(request, page);
    ca_page_close(page);
    return true;
}

/* `next` is the last key that was looked at, so all keys of the range must be the token's own. */
enum http_next keys_read_start(struct http_request *request)
{
    if (rights_read_all(request->rights) ||
        terms_cover_prefix(&request->rights->read, request->params.text[PARAM_PREFIX]))
        return read_job_submit(request, read_keys);
    http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                     "prefix: must begin with a path that the token may read, as in ?prefix=PATH/");
    return HTTP_REPLY;
}

static bool read_key(struct http_request *request, struct reader *reader)
{
    struct ca *ca = reader_handle(reader);
    struct ca_page *page;
    struct change change;
    if (ca == NULL || ca_get_key(ca, (const char *)request->params.key.data, &page) != CA_OK)
        return read_job_fail(request, reader, ca);
    const struct ca_row *row = ca_page_row(page, 0);
    cluster_access_change(row, &change);
    if (change_data_allow(request, &change))
        change_data_write(request, row);
    ca_page_close(page);
    return true;
}

enum http_next key_read_start(struct http_request *request)
{
    return read_job_submit(request, read_key);
}
