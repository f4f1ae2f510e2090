/* quota.h - how many changes and bytes a second this node accepts, by tag, key prefix and client.
 *
 * Each limit of a rule (protocol/tables/rules.h) and of a client with a key
 * (protocol/tables/clients.h) has a token bucket. It holds what may come in one second and fills
 * evenly. A put is accepted as a whole while anything is left, so that no put is too large for
 * ever; the next one waits until the excess is made up for. A refused client gets a time for its
 * retry, one after the other, and newcomers wait behind them. Each node counts for itself: who
 * writes to three nodes gets three times as much. Pure. */
#ifndef API_CORE_QUOTA_H
#define API_CORE_QUOTA_H

#include "protocol/log/change.h"
#include "protocol/tables/clients.h"
#include "protocol/log/entry.h"
#include "protocol/tables/rules.h"

enum {
    QUOTA_WAIT_MIN_MS = 50,
    QUOTA_WAIT_MAX_MS = 30000,
    QUOTA_REMEMBERED = 1024,
    QUOTA_BUCKETS = RULES_MAX + CLIENTS_MAX,
};

/* Levels are in thousandths of a change and of a byte; below zero after a put that took more than
 * was left. */
struct quota_bucket {
    int64_t changes, bytes;
    uint64_t at_ms;   /* when it was filled last */
    uint64_t turn_us; /* the time for the retry of the next client that is refused */
};

/* The limits of a client that is not in the list, but has a certificate. The functions below take
 * NULL for any other client. */
struct quota_guest {
    struct span name;
    uint64_t changes_s, bytes_s;
    struct quota_bucket *bucket;
};

/* Zeroed: no limits. */
struct quota {
    struct rules rules; /* which the buckets belong to */
    struct clients clients;
    struct quota_bucket buckets[QUOTA_BUCKETS]; /* of the rules, then of the clients */
    bool bounded;                               /* there is a limit */
    uint64_t accepted[QUOTA_REMEMBERED];        /* fingerprints of puts, for quota_is_resend */
    char detail[256];                           /* why the last put was refused */
};

/* Takes over the current rules and clients. If any has changed, all buckets are full again. */
void quota_update(struct quota *quota, const struct rules *rules, const struct clients *clients,
                  uint64_t now_ms);

/* Decides on a put whose body change_body_check accepted; `again`: its client has waited for its
 * turn. True: accepted and counted. False: nothing was counted, quota->detail names the limit, and
 * `wait_ms` is the time until the retry. */
bool quota_admit(struct quota *quota, const struct quota_guest *guest, const struct entry *entry,
                 bool again, uint64_t now_ms, uint64_t *wait_ms);

/* Takes back what was counted for a put that was not written after all. */
void quota_refund(struct quota *quota, const struct quota_guest *guest, const struct entry *entry);

/* The same for a body with the deletions of an accepted put that have inherited tags. Only the
 * rules of tags count, because the put itself was counted for its keys and its client. */
bool quota_admit_inherited(struct quota *quota, struct span body, bool again, uint64_t now_ms,
                           uint64_t *wait_ms);
void quota_refund_inherited(struct quota *quota, struct span body);

/* An accepted put may be sent once more without being counted, because its reply may have been
 * lost. The fingerprint identifies txid and body. quota_is_resend returns true once for each call
 * of quota_remember. */
bool quota_is_resend(struct quota *quota, uint64_t fingerprint);
void quota_remember(struct quota *quota, uint64_t fingerprint);

#endif
