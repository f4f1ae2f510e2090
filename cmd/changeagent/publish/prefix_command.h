/* prefix_command.h - the steps that publish and rollback share: collect the changes, check them, show
 * the diff, write them, and wait for consumers.
 *
 * The diff is held back until the limits are checked, so that an error is not buried in it.
 * Functions that return int return EXIT_OK, or the exit code of an error that they have reported.
 */
#ifndef CMD_CHANGEAGENT_PUBLISH_PREFIX_COMMAND_H
#define CMD_CHANGEAGENT_PUBLISH_PREFIX_COMMAND_H

#include "cmd/changeagent/keys/print_difference.h"
#include "cmd/changeagent/publish/rollout_wait.h"
#include "delivery/publish/prefix_batch.h"
#include "delivery/publish/prefix_write.h"
#include "protocol/log/cursor.h"

/* Set the first four members, and zero the rest. */
struct prefix_plan {
    const struct args *args;
    const struct plan_args *flags;
    const struct rollout_args *rollout;
    const char *prefix;
    struct rollout_wait wait;
    struct ca *ca;
    struct prefix_batch batch;
    struct difference_printer printer; /* writes to `diff`, or with --large to a temporary file */
    struct bytes unshown_file;         /* has a changed part, and is not yet in the diff */
    char *diff;
    size_t diff_size;
    struct prefix_markers markers;      /* the caller notes those that it reads */
    char tree[PREFIX_MARKER_TREE_SIZE]; /* with --large, the caller sets it for the marker */
    bool takes_over; /* the changes determine every key, so they may follow an unfinished publish */
    uint32_t put_count;
    uint64_t id; /* at which the prefix is read, and then of the last change written */
    char cursor[CURSOR_TEXT_MAX]; /* of `id` */
};

/* Checks the shared flags. It needs no cluster. */
int prefix_plan_read_flags(struct prefix_plan *plan);

/* Connects, and reads the head and the limits. */
int prefix_plan_open(struct prefix_plan *plan);
void prefix_plan_close(struct prefix_plan *plan);

/* Adds the change that resolves a difference. See print_difference for `looks_secret`. */
void prefix_plan_add(struct prefix_plan *plan, const struct difference *difference,
                     const struct change *change, bool looks_secret);

/* Checks the markers and the limits, and then prints the diff. */
int prefix_plan_show(struct prefix_plan *plan, FILE *file);

/* Does nothing without --validate. */
int prefix_plan_validate(struct prefix_plan *plan);

/* Returns the history of `id`, or 0 if it is not known. */
uint64_t prefix_plan_history(const struct prefix_plan *plan);

/* Writes one put of the batch, and moves `id` and `cursor` to its end. */
int prefix_plan_write(struct prefix_plan *plan, uint32_t part, const struct prefix_needs *needs,
                      struct ca_result *result);

/* Returns true if there are changes, or markers to remove. */
bool prefix_plan_has_work(const struct prefix_plan *plan);

/* Describes all changes of a plan without --in-parts. The result borrows from the plan. */
struct prefix_write prefix_plan_writer(struct prefix_plan *plan, const struct prefix_needs *needs);

/* For --large: writes all changes, and moves `id` and `cursor` to the last put. Several puts are
 * rehearsed first. */
int prefix_plan_write_large(struct prefix_plan *plan, const struct prefix_needs *needs,
                            struct ca_result *result);

/* Flushes stdout and, with --wait-for, waits until the consumers have `id`. */
int prefix_plan_wait(struct prefix_plan *plan);

#endif
