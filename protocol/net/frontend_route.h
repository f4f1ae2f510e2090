/* frontend_route.h - where a reply goes: the connection of the client, and the envelope of its
 * request. */
#ifndef PROTOCOL_NET_FRONTEND_ROUTE_H
#define PROTOCOL_NET_FRONTEND_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

/* Each proxy on the way adds a routing id, of 255 bytes at most. */
enum { FRONTEND_ROUTE_MAX = 512, FRONTEND_FRAMES_MAX = 16 };

struct frontend_route {
    uint64_t conn;                     /* its id */
    uint8_t bytes[FRONTEND_ROUTE_MAX]; /* all frames of the envelope, then the ignored keys */
    uint8_t sizes[FRONTEND_FRAMES_MAX];
    uint8_t frames;
    uint8_t ignored_count, ignored_size; /* unknown keys of the request, as msgpack texts */
    bool keyed;                          /* it came by the keyed endpoint */
};

#endif
