/* outbox_schema.h - the tables of the outbox, as SQL for psql. */
#ifndef OUTBOX_OUTBOX_SCHEMA_H
#define OUTBOX_OUTBOX_SCHEMA_H

const char *outbox_schema(void); /* returns the contents of the files in sql/ */

#endif
