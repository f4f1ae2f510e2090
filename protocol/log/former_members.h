/* former_members.h - the members that force-new-cluster has removed, which must be notified of
 * their removal.
 *
 * The list is stored in the file identity/former-members on the node where the command ran. It
 * applies only while that node has the history that the file names, so a restore into the same
 * directory does not retire any member. */
#ifndef PROTOCOL_LOG_FORMER_MEMBERS_H
#define PROTOCOL_LOG_FORMER_MEMBERS_H

#include "protocol/log/members.h"

enum { FORMER_MEMBERS_MAX = 2 * MEMBERS_ACTIVE_MAX };

struct former_member {
    /* The removed member's history, and the history that replaced it. */
    uint64_t history, successor;
    uint64_t incarnation; /* the incarnation that the local node had in `history` */
    uint8_t key[MEMBERS_KEY_SIZE];
    char endpoint[MEMBERS_ENDPOINT_MAX];
};

/* A zeroed struct is empty. */
struct former_members {
    uint64_t history; /* the history of the node where force-new-cluster ran */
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
