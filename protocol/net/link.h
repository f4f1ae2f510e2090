/* link.h - messages between two processes of one node, on libzmq sockets over ipc://.
 *
 * One process binds a ROUTER and has many neighbours. The other one connects a DEALER, again
 * whenever the connection ends, and has a single neighbour, number 0. Both send LINK_HELLO first,
 * with the number of their life (one run of a process), and LINK_ALIVE every 400 ms. The end of the
 * connection and a silence of 1 s are reported as `down`. The last messages of a process are
 * handled before its `down`, and that comes before the `up` of its next life. Processes of other
 * users are refused. What a message means is known to the handlers. Clients are reached by
 * frontend.h, other servers by peer_link.h. */
#ifndef PROTOCOL_NET_LINK_H
#define PROTOCOL_NET_LINK_H

#include "common/loop.h"
#include "protocol/message.h"
#include "protocol/net/dialer.h"

enum {
    LINK_NEIGHBOURS_MAX = 16,
    LINK_SILENCE_MS = 1000,
    LINK_ALIVE_MS = 400,
};

/* The sockets of a node in its run directory, for service_path(). They keep the names that they had
 * in the first release: during an upgrade a node can have processes of two versions. */
#define LINK_FILE_CONSENSUS "consensus.ipc"
#define LINK_FILE_JOURNAL   "journal.ipc"
#define LINK_FILE_APPLY     "view.ipc"
#define LINK_FILE_STATE     "keeper.ipc"

struct link;

/* Must not block. An error is logged with the name of the message. */
typedef enum err link_handler(void *owner, uint32_t neighbour, const struct message *message);
typedef void link_event(void *owner, uint32_t neighbour);

struct link_options {
    const char *process;           /* own name; a neighbour keeps one session per name */
    link_handler *const *handlers; /* [MESSAGE_TYPE_MAX] */
    link_event *up, *down;         /* may be NULL */
    uint64_t life;
};

enum link_state {
    LINK_FREE,
    LINK_GREETING, /* one of the two hellos is outstanding */
    LINK_UP,
};

struct link_neighbour {
    enum link_state state;
    bool has_ended; /* its connection has, but its last messages may still be unread */
    int fd;         /* of its connection to the ROUTER, which is all that an event names */
    struct channel_queue queue;
    uint64_t heard_ms;
    char process[33];
};

struct link {
    struct loop *loop;
    const struct link_options *options;
    void *owner;
    char endpoint[ADDRESS_TEXT_MAX];
    bool binds, open;
    bool waits_for_readers;
    uint32_t pause_timer;
    struct channel router; /* if it binds */
    struct dialer dialer;  /* if it connects */
    struct link_neighbour neighbours[LINK_NEIGHBOURS_MAX];
    uint64_t alive_ms;                         /* LINK_ALIVE was sent last */
    uint64_t tick_ms;                          /* silence was looked for last */
    uint64_t received, sent, refused, dropped; /* counters */
};

/* `options` are lent until the link is closed. ERR_SYSTEM: the socket could not be bound to the
 * path. */
MUST_USE enum err link_bind(struct link *link, struct loop *loop, const char *path,
                            const struct link_options *options, void *owner);
void link_connect(struct link *link, struct loop *loop, const char *path,
                  const struct link_options *options, void *owner);
void link_close(struct link *link);

/* For a bound link whose handlers send at most a few large replies each. It then handles no
 * requests while a neighbour is slow to read, so that no reply has to be dropped. Only one end may
 * do so. */
void link_wait_for_readers(struct link *link);

bool link_is_up(const struct link *link, uint32_t neighbour);

/* The message leaves at the end of the turn. ERR_CLOSED: there is no such neighbour.  ERR_BUSY: it
 * does not read. With an error nothing is sent. */
MUST_USE enum err link_send(struct link *link, uint32_t neighbour, const struct message *message);

/* As above, for a caller that repeats its message when it gets no reply. */
void link_notify(struct link *link, uint32_t neighbour, const struct message *message);

/* For long work, which keeps the loop from doing it: tells the neighbours that this process lives.
 * Cheap, so it may be called as often as one likes. `link` is a struct link. */
void link_show_alive(void *link);

/* Messages leave now, and not at the end of the turn, so that the neighbour works in parallel. */
void link_flush(struct link *link);

/* A row of a table of handlers: [MESSAGE_STORE] = on_store */
#define ON(NAME, handler) [MESSAGE_##NAME] = handler

#endif
