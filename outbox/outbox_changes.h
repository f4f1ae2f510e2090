/* outbox_changes.h - rows of the outbox as changes for the client library. */
#ifndef OUTBOX_OUTBOX_CHANGES_H
#define OUTBOX_OUTBOX_CHANGES_H

#include "outbox/database.h"

struct outbox_changes {
    struct ca_change at[BATCH_ROWS_MAX];
    uint32_t count;
    bool has_receipt;
    bool is_repair;     /* all rows are from the repair of a published table */
    struct bytes texts; /* the NUL-terminated strings of all changes */
    /* Pointers into `texts`. For each change, the tags are followed by the header names and
     * values. */
    const char **references;
};

/* Converts the rows that database_next has read into changes, whose data is borrowed from
 * database->rows. Each change gets the header `outbox-id`. */
void outbox_changes_read(const struct database *database, const struct noted_put *put,
                         struct outbox_changes *changes);
void outbox_changes_close(struct outbox_changes *changes);

/* Returns the header `outbox-id` of a change in the log, which is empty unless a relay wrote it. */
struct span outbox_changes_id_of(const struct ca_row *row);

#endif
