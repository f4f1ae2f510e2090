/* route.h - PURE: finds the route of a request in routes.def, and reads its parameters. */
#ifndef GATEWAY_HTTP_ROUTE_H
#define GATEWAY_HTTP_ROUTE_H

#include "common/err.h"
#include "protocol/message_limits.h"

enum route_name {
#define ROUTE(name, method, path, right, params, sentence) ROUTE_##name,
#define CONSUL_ROUTE(name, method, path, right, takes)     ROUTE_##name,
#include "gateway/http/routes.def"
    ROUTE_COUNT
};

enum route_right { RIGHT_NONE, RIGHT_TERMS, RIGHT_KEYS, RIGHT_ALL };

enum consul_takes { CONSUL_TAKES_NOTHING, CONSUL_TAKES_DC, CONSUL_TAKES_QUERY };

enum param_name {
#define PARAM(NAME, name, kind, max, sentence) PARAM_##NAME,
#include "gateway/http/routes.def"
    PARAM_COUNT
};

_Static_assert(PARAM_COUNT <= 64, "each parameter has a bit");

enum param_kind { PARAM_IS_NUMBER, PARAM_IS_FLAG, PARAM_IS_TEXT, PARAM_IS_TIME, PARAM_IS_LIST };

struct param {
    const char *name;
    enum param_kind kind;
    uint64_t max;
    const char *sentence;
};

struct route {
    enum route_name name;
    const char *method, *path;
    enum route_right right;
    uint64_t params; /* a bit for each parameter that the route accepts */
    const char *sentence;
    /* True for a route of the Consul API. For these routes, the field `takes` says which parameters
     * are accepted, and the fields `params` and `sentence` are unused. */
    bool is_consul;
    enum consul_takes takes;
};

/* The tables of routes.def. */
extern const struct param param_table[PARAM_COUNT];
extern const struct route route_table[ROUTE_COUNT];
extern const uint64_t route_required_params[ROUTE_COUNT];

enum { PARAMS_WRONG_MAX = 512 };

/* A zeroed struct is empty. Each string is stored in `texts` and is NUL-terminated. */
struct params {
    uint64_t given; /* a bit for each parameter that the request has */
    /* The values of NUMBER, FLAG and TIME parameters. Times are nanoseconds since 1970. */
    uint64_t number[PARAM_COUNT];
    struct span text[PARAM_COUNT];
    struct texts lists[3]; /* the values of TAG, ALL_TAG and NO_TAG, in this order */
    uint64_t id;           /* the change id in the path */
    struct span key;       /* the part of the path that matches * in the route */
    struct bytes texts;
};

static inline bool params_has(const struct params *params, enum param_name name)
{
    return (params->given >> name & 1) != 0;
}

static inline bool route_is_write(const struct route *route)
{
    return strcmp(route->method, "GET") != 0;
}

static inline bool route_is_consul_path(struct span path)
{
    return span_starts_with(path, SPAN_TEXT("/v1/"));
}

/* Returns the route for a method and path, or NULL if there is none. In that case, `allow` lists
 * the methods that the path supports, and is empty if the path is unknown. */
const struct route *route_find(const char *method, struct span path, char allow[64]);

/* Parses the path and query, which are still percent-encoded. Relative times such as -2h refer to
 * `now_ns`. On ERR_BAD_REQUEST, `wrong` holds a message that names the parameter. */
MUST_USE enum err params_read(struct params *params, const struct route *route, struct span path,
                              struct span query, uint64_t now_ns, char wrong[PARAMS_WRONG_MAX]);

/* Percent-decodes `encoded`, and appends the result and a NUL to `out`. With `in_query`, + is
 * decoded as a space. `*text` is set to the result inside `out`. Returns false if an escape is
 * malformed. */
bool params_decode(struct span encoded, bool in_query, struct bytes *out, struct span *text);

/* True if a TIME parameter depends on when it is read, as `-2h` and `now` do. */
bool params_is_relative(const struct params *params, enum param_name name);

/* Returns a TEXT parameter as a borrowed string, or NULL if it is not given. */
static inline const char *params_string(const struct params *params, enum param_name name)
{
    return (const char *)params->text[name].data;
}

/* Returns the parameter `limit`, or the default of 100 if the parameter is absent or 0. */
static inline uint32_t params_limit(const struct params *params)
{
    return params->number[PARAM_LIMIT] > 0 ? (uint32_t)params->number[PARAM_LIMIT] : 100;
}

/* Removes a parameter, as if it had not been given. Must not be used for a LIST parameter. */
void params_remove(struct params *params, enum param_name name);

void params_close(struct params *params);

#endif
