/* comparison.h - compares published tables with the log, while both are being written.
 *
 * It takes the head of the log, reads the keys, and then reads the rows. A key that the trigger has
 * written since that head carries its whole row, so it is left out. What remains truly differs. */
#ifndef OUTBOX_TABLES_COMPARISON_H
#define OUTBOX_TABLES_COMPARISON_H

#include "outbox/tables/row_diff.h"
#include "outbox/tables/table_list.h"

/* The caller sets the first three members. Tables with the same prefix share one scan. */
struct comparison {
    struct table_io *io;
    const struct table_list *tables;
    char prefix[TABLE_PATTERN_MAX + 1];
    struct cursor head;
    struct row_diff differences;
};

/* Returns true if the table is selected and has the prefix. */
bool comparison_includes(const struct comparison *comparison, const struct published_table *table);

/* Waits for the rows that are in the outbox, and sets `head`. Then visits the keys that the
 * included tables have in the log, until `visit` returns false. */
typedef bool comparison_visitor(struct comparison *comparison, struct published_table *table,
                                const struct ca_row *row);
enum err comparison_scan(struct comparison *comparison, comparison_visitor *visit);

/* Sets `plan.counts` of the included tables. A table that cannot be compared gets a failure, and is
 * no longer selected. */
void comparison_run(struct comparison *comparison);
void comparison_close(struct comparison *comparison);

/* Stores a table's verdict. It holds only if this succeeds, because the table or the database may
 * have been replaced meanwhile. Unless `outcome` is empty, it answers a waiting request. */
MUST_USE enum err comparison_store(const struct comparison *comparison,
                                   const struct published_table *table, bool is_backfilled,
                                   const char *outcome);

/* If `err` is an error, gives the table the last failure, and deselects it. */
void comparison_note_result(const struct comparison *comparison, struct published_table *table,
                            enum err err);

/* Fails with ERR_HISTORY unless the comparison has read this history. */
enum err comparison_check_history(const struct comparison *comparison, uint64_t history);

/* Fails with ERR_CONFIG if `sent` of changeagent.relay is of another cluster than `head`. */
enum err comparison_check_cluster(struct table_io *io, const char *sent, const struct cursor *head);

/* Waits until the outbox has no row up to this id. */
MUST_USE enum err comparison_wait_for_relay(struct table_io *io, uint64_t id);

/* Waits for the rows that are in the outbox, and then reads the position of this database's last
 * put. It is zeroed if there has been none. */
MUST_USE enum err comparison_read_sent(struct table_io *io, struct cursor *sent);

#endif
