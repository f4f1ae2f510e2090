/* consumers.h - PURE: named consumers, whose positions in the log are stored in the cluster.
 *
 * The table is replicated state: log entries move the positions. A consumer may also protect the
 * log after its position from trimming, for `hold_s` seconds after each of its messages; see
 * storage/apply/retention.h. A request to change the table and the resulting log entry have the
 * same body, a msgpack map {name, position, history, hold_s, move}. A body with only `name` removes
 * the consumer.
 *
 * This table is used below feature level 5. When the cluster reaches level 5, the rows move to the
 * set of consumer_set.h. */
#ifndef PROTOCOL_TABLES_CONSUMERS_H
#define PROTOCOL_TABLES_CONSUMERS_H

#include "protocol/tables/table.h"

enum {
    CONSUMERS_MAX = 1024,
    /* The limit on consumers whose names are the same up to the first dot. */
    CONSUMERS_ALIKE_MAX = 64,
    CONSUMER_NAME_MAX = 32,
    CONSUMER_HOLD_S_MAX = 30 * 86400,
    CONSUMERS_BODY_MAX = 256,
};

struct consumer {
    char name[CONSUMER_NAME_MAX]; /* padded with zeros */
    uint64_t position;            /* the id of the last change that the consumer processed, or 0 */
    uint64_t acked;               /* the log time of the consumer's last message */
    uint64_t hold_s; /* the log after `position` is retained for this long after `acked` */
};

/* Sorted by name; unused rows are zero. */
struct consumers {
    struct consumer at[CONSUMERS_MAX];
    uint64_t count;
};

extern const struct table_def consumers_table;
extern const char consumers_position_rule[], consumers_history_rule[], consumers_hold_rule[];

/* True if the name is `owner` or begins with `owner` and a dot. An empty `owner` matches every
 * name. */
bool consumers_is_owned(struct span name, struct span owner);

#define CONSUMER_UNCHANGED TABLE_UNCHANGED

#endif
