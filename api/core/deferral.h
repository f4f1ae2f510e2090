/* deferral.h - PURE: decides when idle named followers may defer storing their positions.
 *
 * The writes of others move a tenant's position, so thousands of idle tenants would write hundreds
 * of log entries a second. They may defer while many of them wait at this node, and nobody has
 * asked for positions. A command asks by listing a follower that is behind. Its node then proposes
 * a *call*: an ABORT entry with a reserved txid. That entry changes nothing, also in earlier
 * releases, but reaches every member, whatever endpoints the command knows. */
#ifndef API_CORE_DEFERRAL_H
#define API_CORE_DEFERRAL_H

#include "protocol/log/entry.h"
#include "protocol/message_limits.h"

enum {
    DEFERRAL_PAUSE_MS = 15000, /* nobody defers for this long after a call */
    DEFERRAL_CALL_MS = 5000,   /* the time between two calls */
    /* A running follower has stored its position this long after a call: its long poll takes 5 s,
     * and it sends at most one position a second. */
    DEFERRAL_SETTLE_MS = 8000,
};

/* A zeroed struct has seen no call. */
struct deferral {
    uint32_t tenants;         /* certificates with long polls that can defer */
    uint64_t paused_until_ms; /* DEFERRAL_PAUSE_MS after the last call */
    uint64_t settled_ms;      /* DEFERRAL_SETTLE_MS after the call that began the pause */
    uint64_t next_call_ms, next_count_ms;
    /* The log time after which nobody has deferred at this node. It also covers what the node
     * cannot know: the time before its start, and the followers of former members. */
    uint64_t until_ns;
    uint64_t members_index; /* of the last list of members that this node has seen */
    bool is_asked;          /* a command has asked for positions since the last deferral_call() */
};

bool deferral_is_allowed(const struct deferral *deferral, uint64_t now_ms);

/* Returns true if a follower that is behind may still be a running one that has deferred. */
bool deferral_is_settling(const struct deferral *deferral, uint64_t now_ms);

/* Call this while `is_asked` is set. Returns true if the caller must propose `call`, whose txid it
 * has filled with random bytes. */
bool deferral_call(struct deferral *deferral, uint64_t now_ms, struct entry *call);

/* Call this with the txid of each entry that was aborted. */
void deferral_on_aborted(struct deferral *deferral, const uint8_t txid[TXID_SIZE], uint64_t now_ms);

#endif
