#include "gateway/handlers/key_versions.h"

#include "gateway/cluster/read_job.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/version_json.h"
#include "protocol/log/cursor.h"

static enum ca_code read_key(struct ca *ca, const struct params *params, struct ca_page **page,
                             struct ca_page_info *info)
{
    const struct ca_history query = {.key = params_string(params, PARAM_KEY),
                                     .before = params->number[PARAM_BEFORE],
                                     .limit = params_limit(params),
                                     .headers_only = true};
    enum ca_code code = ca_history(ca, &query, page);
    if (code == CA_OK)
        ca_page_info(*page, info);
    return code;
}

/* Reads a page of the changes under a prefix, newest first, and sets `info` as ca_history does. No
 * page is returned if the log has no changes older than the parameter `before`. */
static enum ca_code read_prefix(struct ca *ca, const struct params *params, struct ca_page **page,
                                struct ca_page_info *info)
{
    uint64_t before = params->number[PARAM_BEFORE];
    const struct ca_key_filter filter = {.prefix = params_string(params, PARAM_PREFIX)};
    const struct ca_query query = {.last = true,
                                   .reverse = true,
                                   .until = before > 0 ? before - 1 : 0,
                                   .limit = params_limit(params),
                                   .headers_only = true};
    struct cursor prev = {0};
    *info = (struct ca_page_info){.at_end = true, .first_id = 1};
    if (before == 1)
        return CA_OK;
    enum ca_code code = ca_list_keys(ca, &query, &filter, page);
    if (code == CA_TRUNCATED)
        info->first_id = ca_last_error(ca)->first_id;
    if (code != CA_OK)
        return code == CA_TRUNCATED ? CA_OK : code;
    ca_page_info(*page, info);
    /* The list also ends if the `prev` cursor has not moved back, because all earlier matching
     * changes have then been trimmed from the log. */
    info->at_end = info->at_start || cursor_parse(SPAN_TEXT(info->prev), &prev) != ERR_NONE ||
                   prev.id <= info->first_id || prev.id > info->scanned_to;
    info->next_before = info->at_end ? 0 : prev.id;
    return CA_OK;
}

static bool read_versions(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    struct version_names names = {.cache.ca = ca, .rights = request->rights};
    struct ca_page *page = NULL;
    struct ca_page_info info;
    if (ca == NULL ||
        (params_has(params, PARAM_KEY) ? read_key : read_prefix)(ca, params, &page, &info) != CA_OK)
        return read_job_fail(request, reader, ca);
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "versions", '[');
    for (uint32_t i = 0; page != NULL && i < ca_page_count(page); i++)
        if (ca_page_row(page, i)->has_key)
            version_json_write(&json, NULL, ca_page_row(page, i), &names);
    json_out_end(&json, ']');
    json_out_flag(&json, "atEnd", info.at_end);
    json_out_number(&json, "next", info.next_before);
    json_out_number(&json, "firstId", info.first_id);
    json_out_end_line(&json, '}');
    ca_page_close(page);
    return true;
}

enum http_next key_versions_start(struct http_request *request)
{
    if (key_params_read_before(request) && key_params_allow_selection(request, "a history"))
        return read_job_submit(request, read_versions);
    return HTTP_REPLY;
}
