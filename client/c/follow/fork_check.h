/* fork_check.h - decides whether a position stays valid after the log has begun a new history, as
 * it does after a restore or failover.
 *
 * Only a node with a leader is believed. The position is valid if its history is the parent of that
 * node's history, and both provably share everything that the client knows of. There are two
 * proofs: the position is not after a fork that counts only committed changes, or the node accepts
 * the hash of the position. */
#ifndef CLIENT_C_FOLLOW_FORK_CHECK_H
#define CLIENT_C_FOLLOW_FORK_CHECK_H

#include "client/c/handle/client.h"
#include "protocol/log/cursor.h"

enum fork_phase { FORK_IDLE, FORK_WAITING, FORK_SURVEYING, FORK_FINISHED };

/* Zeroed is idle. The caller sets the first four members. */
struct fork_check {
    struct ca *ca;
    struct cursor position; /* its hash is zero if it is not known */
    uint64_t learned_id;    /* the newest change of that history that the client knows of */
    bool needs_survey;      /* prefer any node that still serves that history (history_survey.h) */

    /* The result. Unless there is an error, the position is valid in `history`, which may be its
     * own, and which the node in `slot` serves. E_HISTORY means that it is not valid there. Other
     * errors are those of a request, and decide nothing. */
    struct ca_error error;
    uint64_t history, fork_id;
    uint32_t slot;

    enum fork_phase phase;
    struct client_request *request;
    uint64_t began_ms, parent;
    bool is_committed, is_same_cluster, compares_hashes;
    char text[CURSOR_TEXT_MAX]; /* the cursor in `request` */
};

void fork_check_begin(struct fork_check *check);

/* Returns true when the result is known, and makes the check idle. The caller polls the handle. */
bool fork_check_finish(struct fork_check *check);
void fork_check_cancel(struct fork_check *check);

#endif
