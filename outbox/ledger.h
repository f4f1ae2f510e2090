/* ledger.h - what the database remembers of rows that have left the outbox: the cursor of the last
 * put, a loss that the operator has not dealt with, and the parked rows.
 *
 * The functions return the errors of database.h. */
#ifndef OUTBOX_LEDGER_H
#define OUTBOX_LEDGER_H

#include "outbox/database.h"

/* Reads database->ledger. If the schema is too old, returns ERR_CLOSED before it takes the advisory
 * lock, so that a relay that can use this schema stays active. */
MUST_USE enum err ledger_read(struct database *database);

/* Replaces the cursor that ledger_read has found, unless another relay has done so. With `is_lost`,
 * also records that the changes after `shared_id` may be lost. */
MUST_USE enum err ledger_record_verdict(struct database *database, const char *cursor, bool is_lost,
                                        uint64_t shared_id);

/* Moves the remaining rows of the transaction of `put`, which must be rejected and settled, to
 * changeagent.rejected. Does nothing if another relay has replaced the put, because that relay may
 * be sending the same rows. `*count` is the number of rows that were moved. */
MUST_USE enum err ledger_park(struct database *database, const struct noted_put *put,
                              const char *reason, uint64_t *count);

/* Like ledger_park, for the rows of a repair or for receipts, which are deleted. With an `error`,
 * they are counted.
 */
MUST_USE enum err ledger_drop(struct database *database, const struct noted_put *put,
                              const char *error, uint64_t *count);

/* Stores the identity of the database, after a report with that identity has been sent. */
MUST_USE enum err ledger_record_identity(struct database *database);

/* Reads the run of the database (sql/tables.sql). It is empty without a table that the role sees.
 */
enum err ledger_read_run(struct database *database, char *run, size_t capacity);

/* Finds out whether the database may have published tables. This needs no grant. */
MUST_USE enum err ledger_has_tables(struct database *database, bool *has);

#endif
