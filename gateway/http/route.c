#include "gateway/http/route.h"

#include "common/text.h"
#include "common/time_parse.h"
#include "common/utf8.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

const struct param param_table[PARAM_COUNT] = {
#define PARAM(NAME, name, kind, max, sentence) {name, PARAM_IS_##kind, max, sentence},
#include "gateway/http/routes.def"
};

const struct route route_table[ROUTE_COUNT] = {
#define ROUTE(name, method, path, right, params, sentence) \
    {ROUTE_##name, #method, path, RIGHT_##right, params, sentence, false, CONSUL_TAKES_NOTHING},
#define CONSUL_ROUTE(name, method, path, right, takes) \
    {ROUTE_##name, #method, path, RIGHT_##right, 0, NULL, true, CONSUL_TAKES_##takes},
#include "gateway/http/routes.def"
};

const uint64_t route_required_params[ROUTE_COUNT] = {
#define REQUIRES(route, params) [ROUTE_##route] = (params),
#include "gateway/http/routes.def"
};

/* ---- finding --------------------------------------------------------------------------------- */

/* Returns true if `path` matches `pattern`. Sets `part` to the text that matches # or *. */
static bool path_fits(const char *pattern, struct span path, struct span *part)
{
    size_t at = 0;
    for (; *pattern != '\0'; pattern++) {
        if (*pattern == '*') {
            *part = SPAN(path.data + at, path.size - at);
            return true;
        }
        if (*pattern == '#') {
            size_t from = at;
            while (at < path.size && path.data[at] != '/')
                at++;
            *part = SPAN(path.data + from, at - from);
            continue;
        }
        if (at == path.size || path.data[at++] != (uint8_t)*pattern)
            return false;
    }
    return at == path.size;
}

const struct route *route_find(const char *method, struct span path, char allow[64])
{
    struct span part;
    size_t size = 0;
    allow[0] = '\0';
    if (strcmp(method, "HEAD") == 0 && !route_is_consul_path(path))
        method = "GET";
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        if (!path_fits(route_table[i].path, path, &part))
            continue;
        if (strcmp(route_table[i].method, method) == 0)
            return &route_table[i];
        const char *separator = size > 0 ? ", " : "";
        if (route_table[i].is_consul)
            separator = size > 0 ? "," : "OPTIONS,";
        size += (size_t)snprintf(allow + size, 64 - size, "%s%s", separator, route_table[i].method);
    }
    return NULL;
}

/* ---- reading --------------------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static enum err refuse(char *wrong, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(wrong, PARAMS_WRONG_MAX, format, list);
    va_end(list);
    for (char *at = wrong; *at != '\0'; at++)
        *at = isprint((unsigned char)*at) ? *at : '?';
    return ERR_BAD_REQUEST;
}

bool params_decode(struct span encoded, bool in_query, struct bytes *out, struct span *text)
{
    size_t from = out->size;
    for (size_t at = 0; at < encoded.size; at++) {
        uint8_t byte = encoded.data[at];
        if (byte == '%') {
            int high = at + 2 < encoded.size ? hex_digit(encoded.data[at + 1]) : -1;
            int low = high >= 0 ? hex_digit(encoded.data[at + 2]) : -1;
            if (low < 0)
                return false;
            byte = (uint8_t)(high << 4 | low);
            at += 2;
        } else if (byte == '+' && in_query) {
            byte = ' ';
        }
        bytes_append(out, &byte, 1);
    }
    bytes_append(out, "", 1);
    *text = SPAN(out->data + from, out->size - from - 1);
    return true;
}

/* Percent-decodes and validates a string. params_read has reserved enough memory in params->texts,
 * so the buffer is not reallocated and previously decoded strings stay valid. */
static enum err decode(struct params *params, struct span in, bool in_query, const char *name,
                       struct span *text, char *wrong)
{
    if (!params_decode(in, in_query, &params->texts, text))
        return refuse(wrong, "%s: write a percent sign as %%25", name);
    if (strlen((const char *)text->data) < text->size)
        return refuse(wrong, "%s: has a NUL (%%00), which no tag and no key can have", name);
    return utf8_is_valid(*text) ? ERR_NONE : refuse(wrong, "%s: is not UTF-8", name);
}

static bool read_number(struct span text, uint64_t max, uint64_t *number)
{
    return parse_u64(text, number) && *number <= max;
}

static enum err take_value(struct params *params, enum param_name slot, struct span text,
                           uint64_t now_ns, char *wrong)
{
    const char *name = param_table[slot].name;
    uint64_t max = param_table[slot].max;
    char reason[TIME_PARSE_WRONG_MAX];
    struct texts *list = &params->lists[slot == PARAM_TAG ? 0 : slot == PARAM_ALL_TAG ? 1 : 2];
    switch (param_table[slot].kind) {
    case PARAM_IS_FLAG:
        params->number[slot] = span_is(text, "true");
        if (!span_is(text, "true") && !span_is(text, "false") &&
            !read_number(text, max, &params->number[slot]))
            return refuse(wrong, "%s: must be 1 or true, or 0 or false", name);
        break;
    case PARAM_IS_NUMBER:
        if (!read_number(text, max, &params->number[slot]))
            return refuse(wrong, "%s: must be a whole number from 0 to %llu", name,
                          (unsigned long long)max);
        break;
    case PARAM_IS_TIME:
        if (!time_parse((const char *)text.data, now_ns, &params->number[slot], reason))
            return refuse(wrong, "%s: %s", name, reason);
        params->text[slot] = text;
        break;
    case PARAM_IS_TEXT:
    case PARAM_IS_LIST:
        if ((text.size == 0 && slot != PARAM_PREFIX) || text.size > max)
            return refuse(wrong, "%s: must have 1 to %llu bytes", name, (unsigned long long)max);
        if (param_table[slot].kind == PARAM_IS_LIST && list->count == TEXTS_MAX)
            return refuse(wrong, "%s: at most %d are allowed", name, TEXTS_MAX);
        if (param_table[slot].kind == PARAM_IS_LIST)
            list->at[list->count++] = text;
        params->text[slot] = text;
        break;
    }
    return ERR_NONE;
}

static void list_params(const struct route *route, char *out, size_t size)
{
    size_t at = 0;
    out[0] = '\0';
    for (int slot = 0; slot < PARAM_COUNT && at < size; slot++)
        if ((route->params >> slot & 1) != 0)
            at += (size_t)snprintf(out + at, size - at, " %s", param_table[slot].name);
}

/* Parses one `name=value` pair of the query. */
static enum err take_param(struct params *params, const struct route *route, struct span pair,
                           uint64_t now_ns, char *wrong)
{
    const uint8_t *equals = pair.size > 0 ? memchr(pair.data, '=', pair.size) : NULL;
    size_t name_size = equals != NULL ? (size_t)(equals - pair.data) : pair.size;
    struct span value = {0}, name;
    char known[256];
    TRY(decode(params, SPAN(pair.data, name_size), true, "the name of a parameter", &name, wrong));
    int slot = 0;
    while (slot < PARAM_COUNT && ((route->params >> slot & 1) == 0 ||
                                  strcmp((const char *)name.data, param_table[slot].name) != 0))
        slot++;
    if (slot == PARAM_COUNT) {
        list_params(route, known, sizeof known);
        return refuse(wrong, "%.64s: is not a parameter of %s %s, which has%s", name.data,
                      route->method, route->path, known[0] != '\0' ? known : " none");
    }
    if (params_has(params, (enum param_name)slot) && param_table[slot].kind != PARAM_IS_LIST)
        return refuse(wrong, "%s: is given twice", param_table[slot].name);
    if (equals != NULL)
        value = SPAN(equals + 1, pair.size - name_size - 1);
    TRY(decode(params, value, true, param_table[slot].name, &value, wrong));
    params->given |= UINT64_C(1) << slot;
    return take_value(params, (enum param_name)slot, value, now_ns, wrong);
}

static enum err take_path(struct params *params, const struct route *route, struct span path,
                          char *wrong)
{
    struct span part = {0};
    path_fits(route->path, path, &part);
    if (strchr(route->path, '#') != NULL && !read_number(part, INT64_MAX, &params->id))
        return refuse(wrong, "%.*s: must be the id of a change, a whole number",
                      (int)(part.size < 64 ? part.size : 64), part.data);
    if (strchr(route->path, '*') == NULL)
        return ERR_NONE;
    TRY(decode(params, part, false, "the key in the path", &params->key, wrong));
    if (params->key.size == 0 || params->key.size > 1024)
        return refuse(wrong, "the key in the path: must have 1 to 1024 bytes");
    return ERR_NONE;
}

enum err params_read(struct params *params, const struct route *route, struct span path,
                     struct span query, uint64_t now_ns, char wrong[PARAMS_WRONG_MAX])
{
    /* Reserve room for all decoded strings, so that they never move. Twice the input size is
     * enough: decoding never lengthens a string, and each name=value pair gains two NUL terminators
     * but loses its `&` separator. */
    bytes_reserve(&params->texts, 2 * (path.size + query.size) + 8);
    TRY(take_path(params, route, path, wrong));
    while (query.size > 0) {
        struct span pair = span_take_until(&query, '&');
        if (pair.size > 0)
            TRY(take_param(params, route, pair, now_ns, wrong));
    }
    uint64_t missing = route_required_params[route->name] & ~params->given;
    if (missing != 0)
        return refuse(wrong, "%s: is missing; %s %s requires this parameter",
                      param_table[__builtin_ctzll(missing)].name, route->method, route->path);
    return ERR_NONE;
}

bool params_is_relative(const struct params *params, enum param_name name)
{
    return time_is_relative((const char *)params->text[name].data);
}

void params_remove(struct params *params, enum param_name name)
{
    params->given &= ~(UINT64_C(1) << name);
    params->number[name] = 0;
    params->text[name] = (struct span){0};
}

void params_close(struct params *params)
{
    bytes_close(&params->texts);
    *params = (struct params){0};
}
