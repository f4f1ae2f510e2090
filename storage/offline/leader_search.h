/* leader_search.h - asks the other members of a stopped node whether they have a leader.
 *
 * It connects to their peer ports with the key of the node, and sends MEET without a node id. A
 * server replies to that with LEADER_IS, on the same connection. */
#ifndef STORAGE_OFFLINE_LEADER_SEARCH_H
#define STORAGE_OFFLINE_LEADER_SEARCH_H

#include "common/keys.h"
#include "protocol/log/members.h"

enum leader_answer {
    LEADER_ANSWER_NO,     /* the member is unreachable, has no leader, or has another history */
    LEADER_ANSWER_SILENT, /* the member is running but does not reply, like earlier releases */
    LEADER_ANSWER_YES,
};

/* Sets the answer of each member. If any of them runs, this takes a few seconds, in which an
 * election can finish, and a leader without a majority steps down. */
void leader_search_run(const struct members *members, const struct keys *keys,
                       enum leader_answer answers[MEMBERS_MAX]);

#endif
