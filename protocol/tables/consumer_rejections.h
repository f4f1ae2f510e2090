/* consumer_rejections.h - PURE: placeholder rows for watchers whose progress reports the cluster
 * has rejected.
 *
 * Such a watcher is running, so a rollout must not succeed without it. From feature level 7 on, its
 * rejected report leaves a row NAME@CLIENT in the set of consumers. No consumer can have such a
 * name, so a client never changes another client's row. The row expires unless the report is
 * repeated, and does not count toward a limit of consumers. */
#ifndef PROTOCOL_TABLES_CONSUMER_REJECTIONS_H
#define PROTOCOL_TABLES_CONSUMER_REJECTIONS_H

#include "protocol/tables/consumer_set.h"

enum {
    CONSUMER_REJECTIONS_MAX = 10000,
    /* Once a client has this many NAME@CLIENT rows, its further rejections share one row per
     * watched key prefix. A shared row represents all consumer names that the client owns. */
    CONSUMER_REJECTIONS_NAMED_MAX = 512,
    CONSUMER_REJECTIONS_SHARED_MAX = 16,
    CONSUMER_REJECTION_S = 600, /* the libraries repeat a rejected report every 180 s */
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
 * Returns false if no row was removed. If the rejected client does not own the name, its rejection
 * row is removed only if the consumer watches the same prefix. Otherwise the removal would reveal a
 * consumer that this client must not learn about. */
bool consumer_rejections_remove(struct consumer_set *set, struct span name, struct bytes *updates);

/* These functions return the parts of a row's name before and after the `@`. If there is no `@`,
 * the client is empty. */
struct span consumer_rejections_name(struct span row_name);
struct span consumer_rejections_client(struct span row_name);

#endif
