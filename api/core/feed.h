/* feed.h - the live stream: which topics have subscribers, and what is sent to them.
 *
 * The topics are `a` for all changes, `t` + tag + NUL for the changes of one tag, and `h` for
 * progress only; `c` has new checkpoints. A change is encoded only for topics that somebody
 * follows. The empty topic is a short spelling of `a`, and `t` + tag of the tag's topic. Knows no
 * socket: frames leave through `emit`, and those for tenants through `emit_to_tenants`. */
#ifndef API_CORE_FEED_H
#define API_CORE_FEED_H

#include "api/core/node_state.h"
#include "api/core/usage.h"
#include "protocol/log/effect.h"

enum { FEED_TOPICS_MAX = 65536, FEED_TOPIC_BYTES_MAX = 300 };

struct feed {
    void (*emit)(void *owner, struct span topic, struct span body);
    void (*emit_to_tenants)(void *owner, struct span topic, const struct message *message);
    void *owner;
    struct hash_table topics;
    uint32_t tags;      /* how many topics are tags */
    bool all, progress; /* somebody follows `a`, `h` */
    bool live;          /* the effects that storage sends contain their changes */
    struct bytes body;
    char history[17];       /* of the last progress */
    char event_history[17]; /* empty while it is unknown */
};

void feed_open(struct feed *feed, void (*emit)(void *, struct span, struct span), void *owner);
void feed_close(struct feed *feed);

/* From now on, effects contain their changes. Who subscribed during the pause gets its first
 * progress frame, which tells a subscriber that it misses nothing from there on. */
void feed_resume(struct feed *feed, const struct node_state *state, uint64_t contact_ms);

/* From now on, effects may come without their changes, or not at all: the newest change of each tag
 * is unknown, and new subscribers wait for feed_resume. */
void feed_pause(struct feed *feed);

/* Somebody subscribed to a topic (`on`), or nobody is left. True: the topic is a tag whose newest
 * change must be learned from storage before its progress frame can be sent. */
bool feed_subscribe(struct feed *feed, struct span topic, bool on, const struct node_state *state,
                    uint64_t contact_ms);

/* Returns the full spelling of a short one, in `buffer` if necessary, and any other name as it is.
 */
struct span feed_spell_out(struct span name, uint8_t buffer[FEED_TOPIC_BYTES_MAX]);

/* Returns true for the full topic of a tag. */
bool feed_is_tag_topic(struct span name);

/* Counts a tenant's subscription to a valid, full topic. Returns false if the table is full. */
bool feed_add_tenant(struct feed *feed, struct span topic);
void feed_remove_tenant(struct feed *feed, struct span topic);

/* Sets the first progress for such a subscription, which borrows from the feed. Returns false if it
 * depends on storage; it is then emitted later. */
bool feed_first_progress(struct feed *feed, struct span topic, const struct node_state *state,
                         uint64_t contact_ms, struct message *out);

/* Returns a constant sentence that says what to subscribe to instead, or NULL if the topic works.
 */
const char *feed_explain_topic(struct span topic);

/* Sends a message FAILED on such a topic, unless subscribers of a valid topic would receive it. */
void feed_publish_failure(struct feed *feed, struct span topic, const struct message *failed);

bool feed_has_topic(struct feed *feed, struct span topic);

/* Adds a topic ahead of its first feed_subscribe, and counts it for a client until it has no
 * subscribers. Does nothing if the topic is invalid or the table is full. */
void feed_add_topic(struct feed *feed, struct span topic, struct usage *usage);

/* Lends at most `max` of those tags until their last subscriber leaves. Each is returned once. */
uint32_t feed_take_unknown_tags(struct feed *feed, struct span *tags, uint32_t max);

/* No reply will come for the tags that were taken: they are returned again. */
void feed_reset_requests(struct feed *feed);

/* The newest change of a tag, from storage. Sends the progress frame. */
void feed_set_tag_head(struct feed *feed, struct span tag, uint64_t id,
                       const struct node_state *state, uint64_t contact_ms);

/* Sets the history of the events that follow. A subscriber's socket can stay connected across a
 * fork, and older subscribers learn a history only from progress, so that is sent first. */
void feed_set_history(struct feed *feed, const struct node_state *state, uint64_t contact_ms);

/* Sends the changes of one applied entry. While the history is unknown, they are withheld, and the
 * next progress reveals the gap. */
void feed_publish(struct feed *feed, const struct effect *effect);

/* Sends a message CHECKPOINT on topic `c`. */
void feed_publish_checkpoint(struct feed *feed, const struct message *checkpoint);

/* Sends progress on `h`, and on every topic that had a change since its last progress frame. */
void feed_publish_progress(struct feed *feed, const struct node_state *state, uint64_t contact_ms);

/* True if somebody follows changes. */
static inline bool feed_is_followed(const struct feed *feed)
{
    return feed->all || feed->tags > 0;
}

#endif
