/* checkpoint.h - the client library for programs that need the state: of each key the newest
 * change, and then everything that follows.
 *
 *     struct ca_follow_options options = {.cursor = saved};
 *     const struct ca_row *row;
 *     enum ca_code code = ca_follow_state(ca, &options, &follow);
 *     while (code == CA_OK || code == CA_AGAIN || code == CA_RESET) {
 *         code = ca_follow_next(follow, 1000, &row);
 *         if (code == CA_RESET)
 *             clear(db, ca_follow_cursor(follow));
 *         if (code == CA_OK)
 *             store(db, row, ca_follow_cursor(follow));
 *     }
 *
 * clear() and store() are yours. Each keeps the rows and the cursor in one transaction.
 *
 * These functions need libsqlite3.so.0, and libcurl.so.4 unless the files are in a directory of
 * this machine. Both are loaded when they are first needed: nothing more is linked. */
#ifndef CLIENT_CHECKPOINT_H
#define CLIENT_CHECKPOINT_H

#include "client/changeagent.h"
#include "client/operate.h"

/* Gives a follower of the state. It goes on from the cursor if the log still has what is behind it.
 * Without a cursor, or if the log was cut or replaced, ca_follow_next returns CA_RESET: delete all
 * that you have of this follower, since the whole state follows, first from a checkpoint, then from
 * the log. Its cursor is then empty until the last row of the checkpoint: whoever stops before it
 * begins again. Rows of a checkpoint have no `hash`, and deleted keys are absent.
 *
 * Only `cursor`, `consumer`, `hold_s` and tags of the options may be set. A consumer with a stored
 * position resumes there, as with a cursor. The checkpoint is that of the only tag asked for, else
 * that of all changes. If there is none, the log is read from its first change on; if a match was
 * trimmed from it, the follower ends with CA_TRUNCATED and no reset. CA_AGAIN also means that a
 * file is being loaded or its server does not reply; the log of the program says which. In an event
 * loop, call ca_follow_next again after ca_wait_ms, whatever ca_poll returned. */
enum ca_code ca_follow_state(struct ca *ca, const struct ca_follow_options *options,
                             struct ca_follow **follow);

/* Downloads the newest checkpoint of a scope that is intact into the file `path`, an SQLite
 * database (docs/checkpoints.md), and copies what is listed of it. `scope` is a tag, PATH/ and a
 * star, or "*" for all changes. The file appears when it is complete and verified; a download that
 * broke off is continued by the next call. CA_NOT_FOUND: there is none. CA_TIMEOUT: its server does
 * not reply. */
enum ca_code ca_checkpoint_get(struct ca *ca, const char *scope, const char *path,
                               struct ca_checkpoint *checkpoint);

/* The same for one checkpoint of the list, usable or not. CA_REFUSED with E_CORRUPT: the file is
 * not the one that was listed. */
enum ca_code ca_checkpoint_load(struct ca *ca, const struct ca_checkpoint *checkpoint,
                                const char *path);

#endif
