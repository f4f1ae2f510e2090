/* node_setup.h - what the relay of `changeagentd --postgres` does before it relays. */
#ifndef OUTBOX_NODE_SETUP_H
#define OUTBOX_NODE_SETUP_H

#include "outbox/database.h"

/* Installs or upgrades the schema, unless the database has that of this or a later release. A role
 * that may not do so uses what is there. Returns ERR_CLOSED if it should be tried again. */
enum err node_setup_schema(struct database *database, const char *postgres);

/* Lets an empty log that would keep everything keep a week, since the database has the rows.
 * Returns false if it should be tried again. */
bool node_setup_retention(struct ca *ca);

#endif
