/* last_contact.h - when this node last heard from a leader.
 *
 * A non-voting replica also keeps that time and its commit point in DATA/identity/last-contact,
 * because it may restart while no leader is available to supply them. The file is never synced: an
 * older or missing record only makes the replica look more stale than it is. Voters do not write
 * it, so their consensus process never waits for a disk; a replica that is promoted removes it. */
#ifndef CONSENSUS_LAST_CONTACT_H
#define CONSENSUS_LAST_CONTACT_H

#include "consensus/raft/raft.h"

struct last_contact {
    const char *data; /* the data directory; borrowed */
    int fd;           /* 0: not open */
    bool is_known, has_warned;
    uint64_t age_ms, at_ms; /* the last contact was `age_ms` old at monotonic time `at_ms` */
    uint64_t saved_ms;      /* at_ms of the record in the file */
    struct raft_commit_point committed; /* as in the file; zero if there is none */
};

/* Reads the file, if there is an intact one. */
void last_contact_open(struct last_contact *contact, const char *data, uint64_t now_ms);
void last_contact_close(struct last_contact *contact);

/* Updates the time of the last contact from `status` and, on a replica, saves it. Call it once per
 * turn of the event loop. A failure to write is logged once. */
void last_contact_update(struct last_contact *contact, const struct raft_status *status,
                         uint64_t now_ms);

/* Returns the time since the last contact with a leader, or 0 if it is not known. A known age is at
 * least 1. */
uint64_t last_contact_age_ms(const struct last_contact *contact, uint64_t now_ms);

#endif
