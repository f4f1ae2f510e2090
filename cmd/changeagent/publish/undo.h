/* undo.h - finds out what `rollback --undo ID` has to do. The command is safe to repeat, because
 * each run records in the log which publish it has undone.
 *
 * undo_find and undo_abort return EXIT_OK, or an exit code after reporting an error. */
#ifndef CMD_CHANGEAGENT_PUBLISH_UNDO_H
#define CMD_CHANGEAGENT_PUBLISH_UNDO_H

#include "cmd/changeagent/args.h"
#include "delivery/publish/publication.h"

struct undo {
    enum {
        UNDO_RESTORE, /* restore the state before the publish */
        /* Like UNDO_RESTORE, but continues an undo that an earlier run began. That run has already
         * aborted any open release. */
        UNDO_CONTINUE,
        UNDO_ABORT,   /* abort the release, which is still open */
        UNDO_NOTHING, /* an earlier run has completed the undo */
    } action;
    uint64_t first_id, last_id, first_ts; /* the id range and start time of the publish to undo */
};

/* Returns true if `id` has the syntax of a change id or a release id. */
bool undo_is_id(const char *id);

/* Looks up the id given with --undo, and stores what to do in `undo`. The target must be open. */
int undo_find(const struct args *args, const struct publication *target, struct undo *undo);

/* Aborts the open release `id`. Call it when undo_find has chosen UNDO_ABORT. */
int undo_abort(const struct publication *target, const char *id);

/* Prints on stderr which publish produced the current state of the prefix, and how to undo it. */
void undo_print_live(const struct publication *target);

#endif
