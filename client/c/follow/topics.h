/* topics.h - the topics that a follower subscribes to: `a` for all changes, or `t` + tag + NUL for
 * each tag. */
#ifndef CLIENT_C_FOLLOW_TOPICS_H
#define CLIENT_C_FOLLOW_TOPICS_H

#include "client/changeagent.h"
#include "client/c/follow/follow.h"
#include "protocol/message_limits.h"

struct topics {
    struct span at[FOLLOW_TOPICS_MAX];
    uint32_t count, tags; /* of all topics; of those for tags, 0: all changes */
    bool by_pages;        /* no topic has just these changes: count is 0 */
    struct texts all_tags, no_tags;
    char *text;
};

/* Copies the tags of the options. CA_USAGE: too many, or one is empty or too long.  CA_NOMEM. */
enum ca_code topics_open(struct topics *topics, const struct ca_follow_options *options);
void topics_close(struct topics *topics);

/* The slot of a topic; `count`: it is not subscribed to. */
uint32_t topics_slot(const struct topics *topics, struct span topic);

/* Lends the tag of a topic. */
struct span topics_tag(const struct topics *topics, uint32_t slot);

#endif
