/* publication.h - the changes that a publisher has collected for a prefix, and the log position at
 * which the publisher reads the prefix. */
#ifndef DELIVERY_PUBLISH_PUBLICATION_H
#define DELIVERY_PUBLISH_PUBLICATION_H

#include "delivery/publish/prefix_batch.h"
#include "delivery/publish/prefix_write.h"

/* Set the first two members, and zero the rest. The struct must not be moved after it is opened. */
struct publication {
    struct ca *ca; /* a linearizable client handle, closed by publication_close */
    const char *prefix;
    struct prefix_batch batch;
    /* The keys that mark an unfinished publish under the prefix (prefix_marker.h). The caller adds
     * the markers that it finds while reading the prefix. */
    struct prefix_markers markers;
    /* Identifies the files being published. The caller sets it, and a large publish stores it in
     * its marker key (prefix_marker.h). */
    char tree[PREFIX_MARKER_TREE_SIZE];
    uint32_t put_count;
    struct prefix_edit_totals edits; /* changes by other clients during the last write */
    /* The change id at which the prefix is read. A successful write advances `id` to the last
     * change written. */
    uint64_t id;
    char cursor[CURSOR_TEXT_MAX]; /* the cursor for `id` */
};

/* Reads the cluster's newest change id and its limits for a put. Returns an error of ca_head or
 * ca_settings. */
enum ca_code publication_open(struct publication *target, bool in_parts, bool is_large);
void publication_close(struct publication *target);

void publication_move_to(struct publication *target, uint64_t id, const char *cursor);

/* Returns the history id from `cursor`, or 0 if it is not known. */
uint64_t publication_history(const struct publication *target);

/* Returns true if there are changes, or markers to remove. */
bool publication_has_work(const struct publication *target);

/* Adds a deletion of each existing marker to the batch. If the writer that created a marker is
 * still running, the deletion makes that writer's next put fail. */
void publication_delete_markers(struct publication *target);

/* Returns a prefix_write for all changes of the batch. The publication must have been opened
 * without `in_parts`. The result borrows from the publication. */
struct prefix_write publication_writer(struct publication *target,
                                       const struct prefix_needs *needs);

/* Writes one put as prefix_batch_write does. On success, advances `id` to the put's last change. */
enum prefix_verdict publication_write_part(struct publication *target, uint32_t part,
                                           const struct prefix_needs *needs,
                                           struct ca_result *result);

/* Calls prefix_write_run. On success, advances `id` to the last change written. */
void publication_write(struct publication *target, const struct prefix_write *write,
                       struct prefix_outcome *outcome);

#endif
