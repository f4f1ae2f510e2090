/* patience.h - whether a request whose time is over is overdue, or still travelling.
 *
 * A connection on which bytes move may carry this request or its reply, or only those of others.
 * A PING tells which: its PONG arrives after the node has read the request, and after each reply
 * that the node had sent by then. So traffic cannot keep a lost request waiting forever. Pure. */
#ifndef CLIENT_C_HANDLE_PATIENCE_H
#define CLIENT_C_HANDLE_PATIENCE_H

#include <stdbool.h>
#include <stdint.h>

/* Of one send. Zero it and set `sent_ms`. */
struct patience {
    uint64_t sent_ms;
    uint64_t probe_ms; /* when the PING was sent; 0: none */
    bool has_arrived;  /* an earlier PING has shown that the node has the request */
};

/* The times are those of struct conn. */
struct patience_link {
    uint64_t moved_ms, uploaded_ms, confirmed_ms;
    uint64_t silence_ms; /* bytes count as moving for this long */
};

enum patience_verdict {
    PATIENCE_OVERDUE,
    PATIENCE_PROBE,   /* send a PING, set probe_ms, and ask again soon */
    PATIENCE_WAIT,    /* ask again soon */
    PATIENCE_RESTART, /* the request may only just have arrived, so its time begins again */
};

enum patience_verdict patience_check(struct patience *patience, const struct patience_link *link,
                                     uint64_t now_ms);

#endif
