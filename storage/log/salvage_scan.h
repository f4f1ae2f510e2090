/* salvage_scan.h - PURE: finds log records and table rows in the bytes of SQLite files that may be
 * damaged.
 *
 * A log record has a checksum, so only intact ones are reported. How they are put together is in
 * salvage.h. */
#ifndef STORAGE_LOG_SALVAGE_SCAN_H
#define STORAGE_LOG_SALVAGE_SCAN_H

#include "common/bytes.h"

/* `in_place`: the record is lent from the scanned bytes. If not, it was put together from several
 * pages, and is lent until the callback returns. */
typedef void salvage_scan_on_record(void *owner, struct span record, bool in_place);

/* Finds every record that is in one piece, at any offset: in pages, in free space, in a truncated
 * file. */
void salvage_scan_bytes(struct span file, salvage_scan_on_record *each, void *owner);

/* Finds the records that are spread over several pages of a segment and its -wal. Either may be
 * empty, truncated or damaged. */
void salvage_scan_pages(struct span file, struct span wal, salvage_scan_on_record *each,
                        void *owner);

/* A row of any table, as SQLite encodes it; it may be damaged. Returns false if it is, so that it
 * is put together in another way. `in_place`: as above. */
typedef bool salvage_scan_on_row(void *owner, struct span payload, bool in_place);

/* Finds every row in the pages of an .index file, or of state.db and its -wal, also older versions.
 */
void salvage_scan_rows(struct span file, struct span wal, salvage_scan_on_row *each, void *owner);

/* A value in a row: a number that is not negative, or bytes. */
struct salvage_value {
    uint64_t number;
    struct span bytes; /* lent from the payload */
};

/* Decodes a row of exactly `count` values; false: it has another form. */
bool salvage_scan_values(struct span payload, struct salvage_value *values, uint32_t count);

#endif
