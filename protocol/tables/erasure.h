/* erasure.h - PURE: the request to remove all past changes from the disks of all members.
 *
 * A client requests an ENTRY_ERASE in the same way as a change to a replicated table, with an empty
 * map as the body. The entry is always the last one in its log segment. Applying the entry only
 * records its position. The leader later trims the log up to that position
 * (storage/apply/retention.h), and each node then removes the trimmed data from its files
 * (storage/erasure_service.h). */
#ifndef PROTOCOL_TABLES_ERASURE_H
#define PROTOCOL_TABLES_ERASURE_H

#include "protocol/tables/table.h"

/* The position of the newest ENTRY_ERASE, or all zeros if there has been no erasure. The struct is
 * written to disk in its in-memory layout. */
struct erasure {
    uint64_t index, ts;      /* clients and other nodes identify an erasure by its log time */
    uint64_t last_id;        /* the last change that is erased */
    uint8_t hash[HASH_SIZE]; /* the hash of the change `last_id` */
};

#define ERASURE_BODY "\x80"

extern const struct table_def erasure_table;

#endif
