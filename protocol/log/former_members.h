/* former_members.h - the members that force-new-cluster has removed, which must be notified of
 * their removal.
 *
 * The list is stored in the file identity/former-members on the node where the command ran. The
 * file also records the node's history id, which changes with each restore or force-new-cluster.
 * The list is ignored once the node has a different history id. A list that is left over after a
 * restore into the same directory therefore causes no notifications. */
#ifndef PROTOCOL_LOG_FORMER_MEMBERS_H
#define PROTOCOL_LOG_FORMER_MEMBERS_H

#include "protocol/log/members.h"

enum { FORMER_MEMBERS_MAX = 2 * MEMBERS_ACTIVE_MAX };

struct former_member {
    /* `history` is the history id from before force-new-cluster, which the removed member still
     * has. `successor` is the new history id that the command assigned. */
    uint64_t history, successor;
    /* The incarnation of the local node while its history id was `history`. An incarnation
     * identifies one lifetime of a data directory. */
    uint64_t incarnation;
    uint8_t key[MEMBERS_KEY_SIZE];
    char endpoint[MEMBERS_ENDPOINT_MAX];
};

/* A zeroed struct is empty. */
struct former_members {
    uint64_t history; /* the history id of the node where force-new-cluster ran */
    uint32_t count;
    struct former_member at[FORMER_MEMBERS_MAX]; /* oldest first */
};

/* Appends a member. If the list is full, the oldest one is dropped. */
void former_members_add(struct former_members *list, const struct former_member *member);

/* Reads the list from its file. A missing file gives an empty list, and invalid lines are
 * skipped. */
void former_members_read(struct former_members *list, const char *data_dir);

/* Replaces the file durably. On failure, logs the cause and returns ERR_IO. */
MUST_USE enum err former_members_write(const struct former_members *list, const char *data_dir);

#endif
