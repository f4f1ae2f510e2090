/* outbox_changes.h - rows of the outbox as changes for the client library. */
#ifndef OUTBOX_OUTBOX_CHANGES_H
#define OUTBOX_OUTBOX_CHANGES_H

#include "outbox/database.h"

struct outbox_changes {
    struct ca_change at[BATCH_ROWS_MAX];
    uint32_t count;
    struct bytes texts;      /* of all changes, each with a NUL behind it */
    const char **references; /* into `texts`: tags, then names and values of headers */
};

/* Reads what database_next has found, and lends its data. Each change gets the header
 * `outbox-id`. */
void outbox_changes_read(const struct database *database, struct outbox_changes *changes);
void outbox_changes_close(struct outbox_changes *changes);

#endif
