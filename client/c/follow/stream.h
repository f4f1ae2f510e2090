/* stream.h - the struct of a follower, for poll.c and the files that follow. */
#ifndef CLIENT_C_FOLLOW_STREAM_H
#define CLIENT_C_FOLLOW_STREAM_H

#include "client/c/handle/client.h"
#include "client/c/follow/position.h"
#include "client/c/follow/topics.h"

struct stream_state; /* stream_state.h */
struct stream_place; /* stream_place.h */

struct ca_follow {
    struct ca_follow *next; /* of the same handle */
    struct ca *ca;
    struct follow core; /* decides what is returned */
    struct topics topics;
    char key[CHANGE_KEY_MAX + 1], prefix[CHANGE_KEY_MAX + 1]; /* of its filter; empty: none */
    bool has_had_page;
    struct position position;
    struct sub_socket socket;
    uint32_t slot, tried; /* the node of the socket, or CLIENT_ANY; the node tried last */
    uint64_t moved_ms;
    uint64_t sampled_ms;   /* when the socket was last asked whether bytes arrive */
    uint32_t page_bytes;   /* see page_size.h */
    bool from_now;         /* the head of the log must be requested before anything else */
    bool from_oldest;      /* no page has come yet, and a trim only moves the start */
    bool needs_reset;      /* it has no position, unless it is a consumer with a stored one */
    bool is_held_back;     /* changes may be waiting, but a position must be stored first */
    bool has_lost_cluster; /* it has ended, because all endpoints were of another cluster */
    bool was_denied;       /* the last read */
    struct client_request *request;
    struct ca_page *page;
    uint32_t next_row;         /* of the page */
    uint64_t pause_ms;         /* no request before this */
    uint64_t ahead_due_ms;     /* until then, nodes that lag may catch up; 0: none does */
    struct ca_error error;     /* that ended it */
    struct ca_error truncated; /* that will, if its topics have a change that was cut */
    struct ca_row row;         /* from the stream */
    struct ca_bytes row_tags[TEXTS_MAX];
    struct stream_state *state; /* of ca_follow_state; NULL: only the log is followed */
    struct stream_place *place; /* of a named consumer; else NULL */
    void (*tick)(struct ca_follow *follow, uint64_t now); /* called now and then; may be NULL */
    uint32_t busy_ms; /* the library must be called again after this; 0: no need */
};

/* Returns false while the id to start at is not known. A follower of the state has none until it is
 * reset, unless it was given a cursor. */
static inline bool stream_has_start(const struct ca_follow *follow)
{
    return !follow->from_now && !follow->from_oldest && !follow->needs_reset;
}

enum { STREAM_LAG_MS = 50 }; /* between two requests to a node that lags */

#endif
