/* leader_contact.h - the thread that notices when the gateway cannot reach a leader.
 *
 * A request that waits for a change cannot tell an idle cluster from an unreachable one. While any
 * such request needs to know the difference, this thread makes one linearizable read per second on
 * behalf of all these requests. After a failed read, the thread keeps trying until a read
 * succeeds. */
#ifndef GATEWAY_CLUSTER_LEADER_CONTACT_H
#define GATEWAY_CLUSTER_LEADER_CONTACT_H

#include "common/worker.h"
#include "gateway/cluster/cluster_handle.h"

/* Contact counts as lost when reads have failed for this long. The value is much longer than an
 * election. It is also below 15 s: a session with Consul's shortest TTL expires 15 s after its
 * renewal is due. */
enum { LEADER_CONTACT_LOST_MS = 9000 };

struct leader_contact {
    struct worker worker;
    struct cluster_handle handle;
    /* Atomic. The time at which the thread began its current attempt to reach the leader. Retries
     * do not change it, and a successful read resets it to 0. */
    uint64_t asked_ms;
    uint32_t users; /* atomic */
    bool stops;     /* atomic */
};

/* Starts the thread. Returns ERR_SYSTEM if it cannot be created. */
MUST_USE enum err leader_contact_open(struct leader_contact *contact,
                                      const struct cluster_access *access);

/* Asks the thread to exit, without waiting for it. */
void leader_contact_stop(struct leader_contact *contact);
void leader_contact_close(struct leader_contact *contact);

/* These functions register and unregister a request that needs to know whether the leader is
 * reachable. The thread polls the leader while at least one request is registered. */
void leader_contact_add_user(struct leader_contact *contact);
void leader_contact_remove_user(struct leader_contact *contact);

/* Returns true if reads have failed for LEADER_CONTACT_LOST_MS. */
bool leader_contact_is_lost(const struct leader_contact *contact);

#endif
