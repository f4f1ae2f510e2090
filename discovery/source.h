/* source.h - the sources of other servers, and how they report them to roster.h. */
#ifndef DISCOVERY_SOURCE_H
#define DISCOVERY_SOURCE_H

#include "common/bytes.h"

/* In order of priority: if two sources have the same endpoint, the first one is used. */
enum source { SOURCE_STATIC, SOURCE_FILE, SOURCE_SERVERS, SOURCE_JOIN, SOURCE_COUNT };

enum { FOUND_SERVER_MAX = 319 };

/* "ENDPOINT" or "ENDPOINT KEY", checked by found_server_parse. */
struct found_server {
    char text[FOUND_SERVER_MAX + 1];
    uint32_t endpoint_size; /* of the part before the key */
};

/* Reads a line. False: it is not valid, and `*reason` gets a constant sentence. */
bool found_server_parse(struct span line, struct found_server *server, const char **reason);

#endif
