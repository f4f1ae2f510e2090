/* erase_readers.h - finds out who still needs the history before `cluster erase-history` removes
 * it. */
#ifndef CMD_CHANGEAGENT_ADMIN_ERASE_READERS_H
#define CMD_CHANGEAGENT_ADMIN_ERASE_READERS_H

#include "client/operate.h"
#include "cmd/changeagent/erase_boundary.h"

/* Gives running readers time to store their positions. Then names the holders, the consumers with a
 * hold and the tag rules that still keep changes, and returns EXIT_CONFLICT if there are any,
 * unless `is_forced` is set. If `settings` is not NULL, it also warns of the other losses, which do
 * not affect the exit code. */
int erase_readers_check(struct ca *ca, bool is_forced, const struct ca_settings *settings);

/* The same for an erasure up to the boundary. Because the operator can wait, every loss counts as a
 * conflict: also that of a consumer without a hold, of retention.min_age_s, of an unfinished large
 * publish, and of a member with a low disk. */
int erase_readers_check_boundary(struct ca *ca, bool is_forced, const struct ca_settings *settings,
                                 const struct erase_boundary *boundary);

/* Warns of the open releases and unfinished large publishes that a boundary would cut through. */
enum ca_code erase_readers_warn_unfinished(struct ca *ca);

/* Waits between two readings of the cluster, and keeps the connections alive. */
void erase_readers_pause(struct ca *ca);

#endif
