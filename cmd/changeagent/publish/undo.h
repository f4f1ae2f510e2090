/* undo.h - finds out what `rollback --undo ID` has to do. It is safe to repeat, because its
 * rollback or its abort records which publish it has undone.
 *
 * Both functions return EXIT_OK, or the exit code of what they have reported. */
#ifndef CMD_CHANGEAGENT_PUBLISH_UNDO_H
#define CMD_CHANGEAGENT_PUBLISH_UNDO_H

#include "cmd/changeagent/args.h"
#include "delivery/publish/publication.h"

struct undo {
    enum {
        UNDO_RESTORE,  /* the state before the publish */
        UNDO_CONTINUE, /* the same, but an earlier run has already aborted any release */
        UNDO_ABORT,    /* the release, which is still open */
        UNDO_NOTHING,  /* an earlier run has finished */
    } action;
    uint64_t first_id, last_id, first_ts; /* of the publish */
};

/* Returns true for the id of a change or of a release. */
bool undo_is_id(const char *id);

/* Examines the id of --undo. The target must be open. */
int undo_find(const struct args *args, const struct publication *target, struct undo *undo);

/* Performs UNDO_ABORT. */
int undo_abort(const struct publication *target, const char *id);

/* Says on stderr which publish is live, and how to undo it. */
void undo_print_live(const struct publication *target);

#endif
