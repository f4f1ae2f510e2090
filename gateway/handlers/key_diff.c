#include "gateway/handlers/key_diff.h"

#include "common/clock.h"
#include "gateway/cluster/read_job.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/version_json.h"

enum { REPLY_BYTES = 1 << 20 };

static void write_end(struct json_out *json, const struct differences *differences, bool at_end,
                      struct span next)
{
    json_out_end(json, ']');
    json_out_number(json, "from", differences->from.point.id);
    json_out_number(json, "to", differences->to.point.id);
    json_out_string(json, "history", differences->from.point.history);
    json_out_flag(json, "atEnd", at_end);
    json_out_text(json, "next", next);
    json_out_end_line(json, '}');
}

/* Returns true if one side of the comparison has consumed all rows of its current page. Rows that
 * are already in memory are cheap to compare, so write_page checks its deadline only at the end of
 * a page of rows or after finding a difference. */
static bool is_page_used(const struct differences_side *side)
{
    return side->page != NULL && side->next > 0 && side->next == ca_page_count(side->page);
}

static enum ca_code write_page(struct http_request *request, struct differences *differences,
                               uint64_t deadline_us)
{
    struct json_out json = {.to = &request->reply.body};
    struct version_names names = {.cache.ca = differences->ca, .rights = request->rights};
    struct difference difference;
    uint32_t room = params_limit(&request->params);
    enum version_hunks hunks =
        request->params.number[PARAM_REVEAL] != 0 ? HUNKS_ALWAYS : HUNKS_UNLESS_SECRET;
    /* The search for the first key does not count, or it could leave time for only that key. */
    uint64_t began_us = clock_now_us();
    enum ca_code code = differences_next_key(differences, &difference);
    deadline_us += clock_now_us() - began_us;
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "differences", '[');
    for (; code == CA_OK; code = differences_next_key(differences, &difference)) {
        if (difference.parts != 0) {
            version_json_difference(&json, &difference, hunks,
                                    request->params.number[PARAM_FORMAT_JSON] != 0, &names);
            room--;
        } else if (!is_page_used(&differences->from) && !is_page_used(&differences->to)) {
            continue;
        }
        if (!differences->is_key &&
            (room == 0 || json.to->size > REPLY_BYTES || clock_now_us() >= deadline_us))
            break;
    }
    if (code != CA_OK && code != CA_AGAIN)
        return code;
    write_end(&json, differences, code == CA_AGAIN, code == CA_OK ? difference.key : SPAN("", 0));
    return CA_OK;
}

static bool read_diff(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    SCOPED(differences)
    differences = {.ca = reader_handle(reader),
                   .prefix = key_params_selection(params),
                   .is_key = params_has(params, PARAM_KEY),
                   .after = params_string(params, PARAM_AFTER)};
    if (!key_params_read_point(request, PARAM_FROM, &differences.from.point) ||
        !key_params_read_point(request, PARAM_TO, &differences.to.point))
        return true;
    enum ca_code code = differences.ca != NULL ? CA_OK : CA_NOMEM;
    if (code == CA_OK && !params_has(params, PARAM_TO))
        code = differences_find_head(differences.ca, &differences.to.point);
    if (code == CA_OK)
        code = write_page(request, &differences, read_job_deadline_us(reader));
    return code == CA_OK || read_job_fail(request, reader, differences.ca);
}

enum http_next key_diff_start(struct http_request *request)
{
    return key_params_allow_selection(request, "a diff") ? read_job_submit(request, read_diff)
                                                         : HTTP_REPLY;
}
