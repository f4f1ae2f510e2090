/* patience.h - decides whether a request that has reached its time limit is overdue or still in
 * transit.
 *
 * The traffic on a connection may be this request or its reply, or may belong only to other
 * requests. A PING distinguishes the two cases. When the PONG arrives, the node has read the
 * request, and every reply sent before the PONG has been received. Unrelated traffic therefore
 * cannot keep a lost request waiting forever. This module performs no I/O and reads no clock. */
#ifndef CLIENT_C_HANDLE_PATIENCE_H
#define CLIENT_C_HANDLE_PATIENCE_H

#include <stdbool.h>
#include <stdint.h>

/* The state of one transmission of a request. To initialize it, zero it and set `sent_ms`. */
struct patience {
    uint64_t sent_ms;
    uint64_t probe_ms; /* when the PING was sent, or 0 if no PING was sent */
    bool has_arrived;  /* an earlier PING has shown that the node has the request */
};

/* The activity of a connection. The timestamps are copied from struct conn. */
struct patience_link {
    uint64_t moved_ms, uploaded_ms, confirmed_ms;
    uint64_t silence_ms; /* the connection counts as active for this long after `moved_ms` */
};

enum patience_verdict {
    PATIENCE_OVERDUE,
    PATIENCE_PROBE,   /* send a PING, set probe_ms, and call patience_check again soon */
    PATIENCE_WAIT,    /* call patience_check again soon */
    PATIENCE_RESTART, /* the request may only just have arrived, so restart its timer */
};

enum patience_verdict patience_check(struct patience *patience, const struct patience_link *link,
                                     uint64_t now_ms);

#endif
