/* checkpoint.h - the client library for programs that need the current state (the newest change of
 * each key), followed by all later changes.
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
 *         if (code == CA_AGAIN && ca_follow_live(follow))
 *             store(db, NULL, ca_follow_cursor(follow));
 *     }
 *
 * You provide clear() and store(). Each must update the rows and the cursor in one transaction.
 *
 * These functions need libsqlite3.so.0, and libcurl.so.4 unless the files are in a directory of
 * this machine. Both are loaded on first use, so programs need not link with them. */
#ifndef CLIENT_CHECKPOINT_H
#define CLIENT_CHECKPOINT_H

#include "client/changeagent.h"
#include "client/operate.h"

/* Opens a follower that delivers the current state and all later changes. It resumes from the
 * cursor if the log still has all changes after the cursor. Without a cursor, or if the log was
 * trimmed or replaced, ca_follow_next returns CA_RESET. The caller must then delete all data that
 * it has received from this follower, because the whole state follows, first from a checkpoint and
 * then from the log. The cursor is empty until the last row of the checkpoint, so a program that
 * stops earlier starts over. Rows of a checkpoint have no `hash`, and deleted keys are absent.
 *
 * Only the options `cursor`, `consumer`, `hold_s` and the tags may be set. A consumer with a stored
 * position resumes there, as with a cursor. The follower uses a checkpoint whose scope (a tag or
 * tag pattern) covers the requested tags. If there is no such checkpoint, it reads the log from the
 * first change. If a matching change was trimmed, a follower with tags or with a tenant's
 * certificate gets the current values from the node, and any other fails with CA_TRUNCATED without
 * a reset. After current values, the first cursor may come with CA_AGAIN instead of with a row.
 * CA_AGAIN can also mean that a checkpoint file is being loaded or that the server with the file
 * does not reply; log messages distinguish these two cases. In an event loop, call ca_follow_next
 * again after ca_wait_ms, whatever ca_poll returned. */
enum ca_code ca_follow_state(struct ca *ca, const struct ca_follow_options *options,
                             struct ca_follow **follow);

/* Downloads the newest intact checkpoint of a scope into the file `path`, an SQLite database
 * (docs/checkpoints.md), and copies its entry in the cluster's list of checkpoints to `checkpoint`.
 * `scope` selects the changes: it is a tag, a tag pattern (PATH/ followed by a star), or "*" for
 * all changes. The file appears only when it is complete and verified; the next call resumes an
 * interrupted download. Returns CA_NOT_FOUND if there is no checkpoint, or CA_TIMEOUT if the server
 * that has the file does not reply. */
enum ca_code ca_checkpoint_get(struct ca *ca, const char *scope, const char *path,
                               struct ca_checkpoint *checkpoint);

/* Like ca_checkpoint_get, but downloads the given checkpoint, even if it is not listed as usable.
 * Returns CA_REFUSED with E_CORRUPT if the file does not match its description in `checkpoint`. */
enum ca_code ca_checkpoint_load(struct ca *ca, const struct ca_checkpoint *checkpoint,
                                const char *path);

#endif
