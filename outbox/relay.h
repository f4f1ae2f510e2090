/* relay.h - copies the rows of the outbox into the log, each exactly once.
 *
 * One put is in flight at a time. It is recorded in the database before it is sent (database.h), so
 * that it can be sent again under the same write id after a crash. The rows are removed from the
 * outbox once the put is known to be in the log. */
#ifndef OUTBOX_RELAY_H
#define OUTBOX_RELAY_H

/* The main function of changeagent-outbox. Returns its exit code. */
int relay_main(int argc, char **argv);

#endif
