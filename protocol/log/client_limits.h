/* client_limits.h - PURE: parses and encodes the per-client limits that client_limits.def defines.
 *
 * Limits can be set both in a certificate and in the configuration of a node. Usage is counted in
 * api/. */
#ifndef PROTOCOL_LOG_CLIENT_LIMITS_H
#define PROTOCOL_LOG_CLIENT_LIMITS_H

#include "common/bytes.h"
#include "protocol/wire.h"

enum client_limit {
#define CLIENT_LIMIT(id, name, preset, unit, sentence) LIMIT_##id,
#include "protocol/log/client_limits.def"
    CLIENT_LIMIT_COUNT
};

/* The largest value, which means that there is no limit. */
#define CLIENT_LIMIT_UNLIMITED (UINT64_C(1) << 40)

struct client_limit_info {
    const char *name;
    uint64_t preset;
    const char *unit, *sentence;
};

/* In a zeroed struct no limit is set, so the defaults apply. */
struct client_limits {
    uint64_t at[CLIENT_LIMIT_COUNT]; /* 0 if the limit is not set */
};

const struct client_limit_info *client_limit_info(enum client_limit limit);

/* Returns the number of limits that are set. */
uint32_t client_limits_count(const struct client_limits *limits);

/* Applies "NAME=N", "NAME=unlimited" or "NAME=default". Returns false if the text is none of these;
 * `*reason` then points to a static message. */
bool client_limits_parse(struct client_limits *limits, struct span text, const char **reason);

/* Appends the limits that are set, as a msgpack map from names to numbers. */
void client_limits_encode(const struct client_limits *limits, struct bytes *out);

/* Reads a map written by client_limits_encode, whose header is `map` and whose pairs follow in
 * `rest`. Unknown limit names are skipped, so that an older server still accepts a certificate that
 * contains a limit added in a newer version. Returns false if the map is invalid. */
bool client_limits_decode(const struct wire_value *map, struct span *rest,
                          struct client_limits *limits);

#endif
