/* follow.h - decides which changes a follower returns, and when it must read the log.
 *
 * All matching changes up to `position` have been returned. Each change of the live stream contains
 * the id of the one before it on its topic. If that is above `position`, something was lost, and
 * the follower catches up by reading pages with `list`. Meanwhile the stream waits in its socket,
 * and what it repeats afterwards is ignored.
 *
 * A lost change of one topic does not show on another. With several topics, the stream is therefore
 * only a signal that there is something to read.
 *
 * Where the log was cut behind `position`, there are no pages. The first progress frames of a new
 * subscription then show whether a change of these topics was missed. Pure: no clock, no socket. */
#ifndef CLIENT_C_FOLLOW_FOLLOW_H
#define CLIENT_C_FOLLOW_FOLLOW_H

#include "common/bytes.h"

enum {
    FOLLOW_TOPICS_MAX = 64,
    FOLLOW_SILENCE_MS = 2000,
    FOLLOW_CONTACT_MS = 5000,
    FOLLOW_QUIET_MS = 10000, /* without a change, a page moves the position on */
};

enum follow_state {
    FOLLOW_CATCHING_UP, /* returns changes from pages */
    FOLLOW_LIVE,        /* returns changes from the stream */
    FOLLOW_TRUNCATED,   /* waits for the progress of all topics */
};

enum follow_verdict {
    FOLLOW_IGNORE,  /* returned before, or nothing new */
    FOLLOW_DELIVER, /* the next change in order */
    FOLLOW_GAP,     /* something is missing: catches up from now on */
    FOLLOW_MISSED,  /* it was cut from the log before it was returned: the end */
};

struct follow {
    enum follow_state state;
    uint32_t topics;
    uint64_t joined; /* a bit for each topic that sent its first progress frame */
    uint64_t position;
    uint64_t target;      /* catching up ends here or later */
    uint64_t proven;      /* truncated: the topics that joined have no change up to this id */
    uint64_t quiet_ms;    /* since then the position has not moved */
    uint64_t join_due_ms; /* when all topics should have joined; 0: not live yet on this node */
    uint64_t heard_ms;    /* when the stream last showed that the node is alive */
    uint64_t contact_ms;  /* for how long the node had no contact with a leader then */
    uint64_t gaps;        /* found so far */
};

/* At the start, and after a move to another node: joins the topics anew, and reads a page to cover
 * the time in between. */
void follow_begin(struct follow *follow, uint32_t topics, uint64_t position, uint64_t now_ms);
void follow_moved(struct follow *follow, uint64_t now_ms);

/* Frames of the stream, in order, unless it is catching up. `prev` is the id of the last change on
 * this topic before the event, or up to `head`. A heartbeat is the progress frame of topic `h`. */
enum follow_verdict follow_on_event(struct follow *follow, uint32_t topic, uint64_t id,
                                    uint64_t prev, uint64_t now_ms);
enum follow_verdict follow_on_progress(struct follow *follow, uint32_t topic, uint64_t head,
                                       uint64_t prev, uint64_t now_ms);
void follow_on_heartbeat(struct follow *follow, uint64_t head, uint64_t contact_ms,
                         uint64_t now_ms);

/* Bytes of an incomplete frame have arrived. */
void follow_on_bytes(struct follow *follow, uint64_t now_ms);

/* A change of a page. */
enum follow_verdict follow_on_row(struct follow *follow, uint64_t id);

/* Instead of a page: it was cut from the log. Only a new subscription leads on (follow_moved). */
void follow_on_truncated(struct follow *follow);

/* The end of a page. True: live from now on. False: another page is needed. */
bool follow_on_page_end(struct follow *follow, uint64_t scanned_to, bool at_end, uint64_t now_ms);

/* True if another node should be used: this one is silent, has not joined all topics in time, or
 * has no contact with a leader. */
bool follow_is_silent(const struct follow *follow, uint64_t now_ms);
bool follow_is_joined(const struct follow *follow); /* all topics */

#endif
