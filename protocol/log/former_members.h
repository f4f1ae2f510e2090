/* former_members.h - the members that force-new-cluster has removed, and must tell about it.
 *
 * The list is the file identity/former-members of the forced node. It applies only while the node
 * has the history that the file names, so a restore into the same directory retires nothing. */
#ifndef PROTOCOL_LOG_FORMER_MEMBERS_H
#define PROTOCOL_LOG_FORMER_MEMBERS_H

#include "protocol/log/members.h"

enum { FORMER_MEMBERS_MAX = 2 * MEMBERS_ACTIVE_MAX };

struct former_member {
    uint64_t history, successor; /* the history of that member, and the one that has replaced it */
    uint64_t incarnation;        /* with which this node was a member of `history` */
    uint8_t key[MEMBERS_KEY_SIZE];
    char endpoint[MEMBERS_ENDPOINT_MAX];
};

/* Zeroed is empty. */
struct former_members {
    uint64_t history; /* of the forced node */
    uint32_t count;
    struct former_member at[FORMER_MEMBERS_MAX]; /* oldest first */
};

/* Appends a member. If the list is full, the oldest one is dropped. */
void former_members_add(struct former_members *list, const struct former_member *member);

/* A missing file gives an empty list, and invalid lines are skipped. */
void former_members_read(struct former_members *list, const char *data_dir);

/* Replaces the file durably. Returns ERR_IO, which is logged. */
MUST_USE enum err former_members_write(const struct former_members *list, const char *data_dir);

#endif
