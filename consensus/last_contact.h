/* last_contact.h - when this node last heard from a leader.
 *
 * A non-voting replica also keeps that time and the position of its last committed entry in
 * DATA/identity/last-contact, because it may restart while no leader is available to supply them.
 * The file is never synced: an older or missing record only makes the replica look more stale than
 * it is. Voters do not write the file, so that their consensus process does not have to wait for
 * the disk. A replica removes the file when it is promoted to voter. */
#ifndef CONSENSUS_LAST_CONTACT_H
#define CONSENSUS_LAST_CONTACT_H

#include "consensus/raft/raft.h"

struct last_contact {
    const char *data; /* the data directory; borrowed */
    int fd;           /* 0 if the file is not open */
    bool is_known, has_warned;
    uint64_t age_ms, at_ms; /* the last contact was `age_ms` old at monotonic time `at_ms` */
    uint64_t saved_ms;      /* the value of `at_ms` when the file was last read or written */
    struct raft_commit_point committed; /* the value in the file; zero if there is no file */
};

/* Initializes `contact`, and loads the saved record if the file exists and is intact. */
void last_contact_open(struct last_contact *contact, const char *data, uint64_t now_ms);
void last_contact_close(struct last_contact *contact);

/* Updates the time of the last contact from `status` and, on a replica, saves the time to the file.
 * Call once per iteration of the event loop. A failure to write is logged once. */
void last_contact_update(struct last_contact *contact, const struct raft_status *status,
                         uint64_t now_ms);

/* Returns the time since the last contact with a leader, or 0 if it is not known. A known age is at
 * least 1. */
uint64_t last_contact_age_ms(const struct last_contact *contact, uint64_t now_ms);

#endif
