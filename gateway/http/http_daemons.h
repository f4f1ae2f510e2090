/* http_daemons.h - accepts connections, and spreads them over several daemons of libmicrohttpd.
 *
 * To resume one request, a daemon looks at all of its suspended requests. With a single daemon,
 * every change and every read would cost time for each idle stream. One thread runs all daemons
 * (http_loop.h), and only that thread may call these functions while it runs. */
#ifndef GATEWAY_HTTP_HTTP_DAEMONS_H
#define GATEWAY_HTTP_HTTP_DAEMONS_H

#include "common/err.h"

#include <stdbool.h>
#include <stdint.h>

/* A daemon gets more than HTTP_DAEMON_CONNECTIONS only if all others have as many. */
enum { HTTP_DAEMONS_MAX = 128, HTTP_DAEMON_CONNECTIONS = 64 };

struct MHD_Connection;
struct MHD_Daemon;

struct http_daemon {
    struct MHD_Daemon *daemon;
    uint64_t due_ms; /* when it must run even without an event */
    uint32_t connections;
};

/* A zeroed struct is closed. */
struct http_daemons {
    struct http_daemon at[HTTP_DAEMONS_MAX];
    uint32_t count;
    uint32_t connections, limit; /* of all daemons together; `limit` is 0 while it is closed */
    int listener;
    int events;         /* an epoll descriptor that is readable while a daemon has events */
    uint64_t accept_ms; /* after a lack of descriptors or memory, when to accept again */
};

/* Takes ownership of `listener`, also if it fails with ERR_SYSTEM. */
MUST_USE enum err http_daemons_open(struct http_daemons *daemons, int listener, uint32_t limit);
void http_daemons_close(struct http_daemons *daemons);

/* Takes ownership of a daemon, also if it fails with ERR_SYSTEM. The daemon must use MHD_USE_EPOLL,
 * without a thread or a listening socket of its own. */
MUST_USE enum err http_daemons_add(struct http_daemons *daemons, struct MHD_Daemon *daemon);

/* Returns the listening socket, or -1 while no connection can be accepted. */
int http_daemons_listener(const struct http_daemons *daemons);
void http_daemons_accept(struct http_daemons *daemons);

void http_daemons_resume(struct http_daemons *daemons, struct MHD_Connection *connection);

/* Returns how long the caller may wait for `events` before it runs the daemons, up to `max_ms`. */
uint64_t http_daemons_wait_ms(const struct http_daemons *daemons, uint64_t max_ms);

/* Runs the daemons that have work. It never waits. */
void http_daemons_run(struct http_daemons *daemons, bool has_events);

#endif
