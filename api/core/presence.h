/* presence.h - PURE: records when this node last heard from each named watcher.
 *
 * The table is only in memory. Each name counts toward the limit of the client that first sent it,
 * and can be evicted only after PRESENCE_SILENT_MS of silence, so no client can displace a running
 * watcher. A heartbeat costs O(log n), and listing one page takes a bounded amount of work. */
#ifndef API_CORE_PRESENCE_H
#define API_CORE_PRESENCE_H

#include "common/hash_table.h"
#include "protocol/log/terms.h"
#include "protocol/tables/consumer_set.h"

enum {
    PRESENCE_NAMES_MAX = 3 * CONSUMER_SET_MAX,
    /* Once the table has this many names, each new name evicts a name that has been silent for
     * PRESENCE_FORGET_MS, if there is one. The table therefore grows beyond this size only if all
     * its names were heard within PRESENCE_FORGET_MS. */
    PRESENCE_NAMES_KEPT = 20000,
    PRESENCE_FORGET_MS = 3600 * 1000,
    /* Maximum number of processes tracked per name. A further process replaces the least recently
     * heard process. */
    PRESENCE_PROCESSES_MAX = 4,
    PRESENCE_PAGE_NAMES_MAX = 1000,
    PRESENCE_PAGE_STEPS_MAX = 16384,
    PRESENCE_LEVELS = 12,
};

struct presence {
    struct presence_name *first[PRESENCE_LEVELS]; /* a skip list, in the order of the names */
    struct hash_table names;                      /* indexed by id; least recently heard first */
    struct hash_table senders;
    uint8_t key[HASH_KEY_SIZE]; /* random key for hashing names to ids */
    uint64_t since_ms;          /* no heartbeat was missed after this time */
    uint64_t tick_ms;
    uint64_t names_max; /* capacity; initially PRESENCE_NAMES_MAX */
};

struct presence_heartbeat {
    struct span name, prefix;
    uint64_t process;
    /* The name of the sending client, which must own `name`; see consumer_reports_may_send(). */
    struct span sender;
    uint64_t limit; /* maximum number of consumers that the sender may have */
};

struct presence_query {
    struct span pattern, after, resume;
    uint64_t limit;
    /* The listing includes the watchers whose names belong to this client name. If `owner` is
     * empty, it includes all watchers. */
    struct span owner;
    /* The listing also includes the watchers of keys under these prefixes. If `readable` is NULL,
     * it includes all watchers. */
    const struct key_prefixes *readable;
};

struct presence_page {
    struct bytes rows; /* rows for `presence_page_is`, without the array header */
    uint32_t count;
    bool at_end;
    /* An opaque token for continuing the listing. The token reveals no watcher's name, and is
     * borrowed until the table changes. */
    struct span resume;
};

void presence_open(struct presence *presence, const uint8_t key[HASH_KEY_SIZE], uint64_t now_ms);
void presence_close(struct presence *presence);

/* To be called every second or more often. After a long gap between calls, this process is assumed
 * to have missed heartbeats, and `since_ms` is reset. */
void presence_tick(struct presence *presence, uint64_t now_ms);

/* Records a heartbeat. Ignores it if the sender may not use the name, or if there is no room for
 * the name. */
void presence_hear(struct presence *presence, const struct presence_heartbeat *heartbeat,
                   uint64_t now_ms);

/* Lists the watchers that match `query` in `page`, which must be zeroed. The caller must close
 * `page->rows`. */
void presence_list(const struct presence *presence, const struct presence_query *query,
                   uint64_t now_ms, struct presence_page *page);

#endif
