/* pending_writes.h - writes whose outcome is not known yet, and the clients that wait for them.
 *
 * A proposal can be lost on its way to the leader. So the entry is kept from the request until the
 * outcome or a deadline, and is proposed again under the same txid. Pure: writes.c proposes and
 * replies. */
#ifndef API_CORE_PENDING_WRITES_H
#define API_CORE_PENDING_WRITES_H

#include "api/core/usage.h"
#include "protocol/log/effect.h"
#include "protocol/log/entry.h"
#include "protocol/message_limits.h"
#include "protocol/net/frontend_route.h"

enum {
    PENDING_WRITES_KEEP_MS = 5000,
    PENDING_WRITES_GRACE_MS = 500, /* after a deadline, for the commit record that may be written */
    PENDING_WRITES_BYTES_MAX = 32 << 20, /* beyond, clients get E_BUSY (I28) */
    PENDING_WRITES_MAX = 65536,
    PENDING_WRITES_WAITERS_MAX = 8, /* for one txid */
};

/* One request for a write. A retry has the same txid, and the same body. */
struct write_waiter {
    struct frontend_route route;
    uint64_t request, body_hash;
    bool until_all;  /* every voter must have stored it */
    bool until_sent; /* it gets its reply when a leader is known and the write is on its way */
    bool settles;    /* a rejection must also end the other copies of the write */
};

struct pending_write {
    uint8_t txid[TXID_SIZE];
    uint64_t scope;      /* of the txid (entry.h) */
    struct bytes record; /* the encoded entry */
    struct bytes reason; /* what a validator said when it rejected a copy, with a NUL */
    uint64_t since_ms;
    uint64_t began_us;    /* for the histogram of write latency */
    uint64_t deadline_ms; /* 0: none */
    uint64_t body_hash;   /* of a put: as in each of its waiters */
    bool counted;         /* against a quota */
    bool is_name;         /* records the name of a writer, which no client asked for */
    bool keeps_marks;     /* its client has set `keep_private` */
    bool inherits_tags;   /* it deletes a key without naming tags */
    bool needs_copy;      /* one of several copies was refused, and the others may be lost */
    uint32_t copies;      /* proposed so far, each of which may still reach the log */
    struct write_waiter *waiters;
    uint32_t waiter_count, waiter_capacity;
    bool until_sent;             /* one of them waits for no more */
    uint64_t connection;         /* of the newest waiter */
    struct queued_write *queued; /* NULL: it is in no queue of write_queues.h */
    struct usage *usage;         /* of the client that sent it first; NULL: it has no limits */
    struct usage_hold slot_hold, bytes_hold; /* released when the write is removed */
    struct hash_link link;
};

/* Names a pending write that is not proposed until storage has looked for its outcome. */
struct held_write {
    bool is_set;
    uint8_t txid[TXID_SIZE];
    uint64_t scope;
};

/* Zeroed is empty. */
struct pending_writes {
    struct hash_table table; /* by txid */
    uint32_t deadlines;      /* how many writes have one */
    uint32_t names;          /* how many record the name of a writer */
    size_t bytes;
};

void pending_writes_close(struct pending_writes *writes);

/* Adds a write and its waiter, and lends the write. If the txid is already there, it only gets
 * another waiter and `*added` is NULL: there is nothing new to propose.
 * ERR_BUSY: too many writes, bytes or waiters. */
MUST_USE enum err pending_writes_add(struct pending_writes *writes, const struct entry *entry,
                                     const struct write_waiter *waiter, uint64_t now_ms,
                                     struct pending_write **added);

/* Lends the write with this txid and scope, or NULL. */
struct pending_write *pending_writes_find(struct pending_writes *writes,
                                          const uint8_t txid[TXID_SIZE], uint64_t scope);

void pending_writes_remove(struct pending_writes *writes, struct pending_write *write);

void pending_writes_set_deadline(struct pending_writes *writes, struct pending_write *write,
                                 uint64_t deadline_ms);

/* Lends the oldest write that nobody has to wait for any longer: without a deadline after
 * PENDING_WRITES_KEEP_MS; with one when it has passed, and a little later if a copy is under way.
 * NULL: there is none. */
struct pending_write *pending_writes_expired(struct pending_writes *writes, uint64_t now_ms);

#endif
