/* leader_search.h - asks the other cluster members, on behalf of a stopped node, whether they have
 * a leader.
 *
 * It connects to their peer ports with the node's CURVE key, and sends MEET without a node id. A
 * server replies to that with LEADER_IS, on the same connection. */
#ifndef STORAGE_OFFLINE_LEADER_SEARCH_H
#define STORAGE_OFFLINE_LEADER_SEARCH_H

#include "common/keys.h"
#include "protocol/log/members.h"

enum leader_answer {
    LEADER_ANSWER_NO, /* the member is unreachable, has no leader, or has another history */
    /* The member is running but does not reply, as is the case with earlier releases. */
    LEADER_ANSWER_SILENT,
    LEADER_ANSWER_YES,
};

/* Sets the answer of each member. If any member is running, the search lasts a few seconds, which
 * gives an election time to finish, and a leader without a majority time to step down. */
void leader_search_run(const struct members *members, const struct keys *keys,
                       enum leader_answer answers[MEMBERS_MAX]);

#endif
