/* erasure.h - PURE: the order to remove all history from the disks of all members.
 *
 * An ENTRY_ERASE is requested like a change of a table, with an empty map as its body. It ends its
 * segment, and applying it only records its position. The leader later trims the log up to there
 * (storage/apply/retention.h), and each node then cleans its files (storage/erasure_service.h). */
#ifndef PROTOCOL_TABLES_ERASURE_H
#define PROTOCOL_TABLES_ERASURE_H

#include "protocol/tables/table.h"

/* The position of the newest ENTRY_ERASE, or zeros. It is stored as it is in memory. */
struct erasure {
    uint64_t index, ts;      /* clients and other nodes identify an erasure by its log time */
    uint64_t last_id;        /* the last change that is erased */
    uint8_t hash[HASH_SIZE]; /* of that change */
};

#define ERASURE_BODY "\x80"

extern const struct table_def erasure_table;

#endif
