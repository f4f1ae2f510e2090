#include "gateway/handlers/key_params.h"

#include "common/text.h"
#include "common/time_parse.h"
#include "gateway/cluster/gateway.h"
#include "protocol/log/cursor.h"

bool key_params_reject(struct http_request *request, enum param_name name, const char *reason)
{
    http_reply_error(&request->reply, HTTP_BAD_REQUEST, ERR_BAD_REQUEST, "%s: %s",
                     param_table[name].name, reason);
    return false;
}

bool key_params_allow_all(struct http_request *request, struct span key_or_prefix, const char *what)
{
    if (rights_read_keys(request->rights, key_or_prefix))
        return true;
    http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                     "%s is never filtered by tags, so the token %s needs --read-keys with a "
                     "prefix that covers the requested keys, or --read '*'",
                     what, request->rights->name);
    return false;
}

/* The token's permissions must cover the whole prefix. Filtering the listed keys is not enough,
 * because the reply's `next` field reveals the name of the last key that was examined, even if the
 * token may not read that key. */
bool key_params_allow_listing(struct http_request *request)
{
    struct span prefix = request->params.text[PARAM_PREFIX];
    if (rights_read_keys(request->rights, prefix) ||
        terms_cover_prefix(&request->rights->read, prefix))
        return true;
    http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                     "prefix: must begin with a path that the token may read, as in ?prefix=PATH/, "
                     "or with one of its --read-keys");
    return false;
}

bool key_params_allow_selection(struct http_request *request, const char *what)
{
    const struct params *params = &request->params;
    if (params_has(params, PARAM_KEY) && params_has(params, PARAM_PREFIX))
        return key_params_reject(request, PARAM_KEY,
                                 "cannot be combined with prefix; give only one of them");
    return key_params_allow_all(request, SPAN_TEXT(key_params_selection(params)), what);
}

const char *key_params_selection(const struct params *params)
{
    const char *text =
        params_string(params, params_has(params, PARAM_KEY) ? PARAM_KEY : PARAM_PREFIX);
    return text != NULL ? text : "";
}

bool key_params_read_point(struct http_request *request, enum param_name name,
                           struct ca_point *point)
{
    const struct params *params = &request->params;
    const char *text = params_string(params, name);
    char reason[TIME_PARSE_WRONG_MAX];
    uint64_t history;
    if (params_has(params, PARAM_HISTORY) &&
        !cursor_parse_history(params->text[PARAM_HISTORY], &history))
        return key_params_reject(request, PARAM_HISTORY,
                                 "must be the 16 hexadecimal digits of an earlier reply");
    span_to_string(point->history, sizeof point->history, params->text[PARAM_HISTORY]);
    if (text == NULL)
        return true;
    if (text[strspn(text, "0123456789")] != '\0')
        return time_parse(text, put_thread_present_ns(&request->gateway->puts), &point->time,
                          reason) ||
               key_params_reject(request, name, reason);
    return (parse_u64(SPAN_TEXT(text), &point->id) && point->id <= INT64_MAX) ||
           key_params_reject(request, name, "is too large for the id of a change");
}

bool key_params_read_before(struct http_request *request)
{
    struct params *params = &request->params;
    uint64_t *before = &params->number[PARAM_BEFORE];
    return !params_has(params, PARAM_BEFORE) ||
           (parse_u64(params->text[PARAM_BEFORE], before) && *before <= INT64_MAX) ||
           key_params_reject(request, PARAM_BEFORE,
                             "must be the id of a change, such as `next` of the previous page");
}
