/* consumer_rejections.h - PURE: placeholder rows for watchers whose progress reports the cluster
 * has rejected.
 *
 * A watcher (a consumer of a key prefix) is still running when its report is rejected, so a rollout
 * must not succeed without that watcher. From feature level 7 on, a rejected report therefore
 * leaves a row NAME@CLIENT in the set of consumers, where CLIENT is the sender. A real consumer's
 * name cannot contain `@`, so a rejected report never overwrites another client's row. The row
 * expires unless the report is repeated, and does not count toward any limit on consumers. */
#ifndef PROTOCOL_TABLES_CONSUMER_REJECTIONS_H
#define PROTOCOL_TABLES_CONSUMER_REJECTIONS_H

#include "protocol/tables/consumer_set.h"

enum {
    CONSUMER_REJECTIONS_MAX = 10000,
    /* Once a client has this many NAME@CLIENT rows, its further rejections share one row per
     * watched key prefix. A shared row represents all consumer names that the client owns. */
    CONSUMER_REJECTIONS_NAMED_MAX = 512,
    CONSUMER_REJECTIONS_SHARED_MAX = 16,
    /* A rejection row expires after this many seconds. The client libraries retry a rejected report
     * sooner: the C library after 180 s, and the Python and Node.js libraries with a backoff of at
     * most 120 s. */
    CONSUMER_REJECTION_S = 600,
};

/* The name of a shared row begins with this. */
#define CONSUMER_REJECTIONS_SHARED_STEM "more-"

struct consumer_rejection {
    struct span name, prefix, client, cause;
    uint64_t ts;
};

/* Stores the row of a rejection if there is room, and records the row in `updates`. */
void consumer_rejections_add(struct consumer_set *set, const struct consumer_rejection *rejection,
                             struct bytes *updates);

/* Removes the rejection rows for the consumer `name`, and records the removals in `updates`.
 * Returns false if no row was removed. A row NAME@CLIENT is removed if NAME belongs to CLIENT
 * (consumers_is_owned), or if the real consumer NAME watches the same prefix as the row. Other rows
 * stay, because a client that saw its row disappear would learn about a consumer of another
 * tenant. */
bool consumer_rejections_remove(struct consumer_set *set, struct span name, struct bytes *updates);

/* These functions return the parts of a row's name before and after the `@`. If there is no `@`,
 * the client is empty. */
struct span consumer_rejections_name(struct span row_name);
struct span consumer_rejections_client(struct span row_name);

#endif
