/* leader_search.h - asks the other cluster members, on behalf of a stopped node, whether they have
 * a leader.
 *
 * The search connects to their peer ports with the node's CURVE key, and sends MEET without a node
 * id. A server answers such a MEET with LEADER_IS on the same connection. */
#ifndef STORAGE_OFFLINE_LEADER_SEARCH_H
#define STORAGE_OFFLINE_LEADER_SEARCH_H

#include "common/keys.h"
#include "protocol/log/members.h"

enum leader_answer {
    /* The member is unreachable, has no leader, or follows a different history of the log (as after
     * a restore). */
    LEADER_ANSWER_NO,
    /* The member is running but does not reply. */
    LEADER_ANSWER_SILENT,
    LEADER_ANSWER_YES,
};

/* Asks the other members, and stores the answer of members->at[i] in answers[i]. If any member is
 * running, the search lasts a few seconds, so that an election can finish and a leader without a
 * majority can step down. */
void leader_search_run(const struct members *members, const struct keys *keys,
                       enum leader_answer answers[MEMBERS_MAX]);

#endif
