/* prefix_write.h - rehearses and writes any number of changes under a prefix: in one put if they
 * fit, and otherwise behind a marker (prefix_steps.h). */
#ifndef DELIVERY_PUBLISH_PREFIX_WRITE_H
#define DELIVERY_PUBLISH_PREFIX_WRITE_H

#include "delivery/publish/prefix_changes.h"
#include "delivery/publish/prefix_check.h"
#include "delivery/publish/prefix_edits.h"
#include "delivery/publish/prefix_steps.h"
#include "protocol/log/conditions.h"

/* Everything is borrowed. */
struct prefix_write {
    struct ca *ca;
    const char *prefix; /* ends in / */
    const struct change_limits *limits;
    const struct prefix_changes *changes;
    uint64_t base;                    /* the prefix must be unchanged after this id */
    uint64_t history;                 /* of `base`, as in struct cursor; 0: not compared */
    const struct prefix_needs *needs; /* may be NULL */
    bool is_large;                    /* false: one put, even if the cluster will reject it */
    const char *tree;                 /* for the marker */
    /* The markers at `base`, to which those of the changes are added. NULL: there are none. The
     * caller has decided with prefix_markers_find_foreign that it may take them over. */
    struct prefix_markers *markers;
    /* A change and a condition, or NULL, for the put after which there is no way back. */
    const struct change *extra;
    const struct condition *extra_condition;
    void (*on_progress)(void *owner, uint64_t done, uint64_t total); /* in changes; may be NULL */
    void *owner;
};

struct prefix_outcome {
    /* Of the last put, or of the first failure. CA_NOMEM also stands for a failure of the temporary
     * file. */
    struct ca_result result;
    enum prefix_verdict verdict; /* after CA_CONFLICT, as with prefix_batch_write */
    bool is_extra_unmet;         /* the conflict is that of `extra_condition` */
    bool has_begun;              /* `extra` was written; after a failure, the marker remains */
    bool is_undone;              /* after a failure, the markers were deleted again */
    uint32_t put_count;
    struct prefix_edit_totals edits; /* by other clients, behind the marker */
};

/* Returns true if the write takes several puts. */
bool prefix_write_needs_marker(const struct prefix_write *write);

/* Has permissions and validators applied to the changes, the markers and `extra`, at a pace that
 * failed_writes_s allows. `result->error` is CA_OK if all would be accepted. */
void prefix_write_rehearse(const struct prefix_write *write, struct ca_result *result);

/* Writes the changes, without a rehearsal. There must be something to write or a marker to remove.
 */
void prefix_write_run(const struct prefix_write *write, struct prefix_outcome *outcome);

/* Reads a prefix at `id`, for a caller that does not do so anyway. Notes its markers in opened
 * `markers`, and adds the keys of its locks to `locks`. Returns an error of ca_scan_at. */
enum ca_code prefix_write_read_keys(struct ca *ca, const char *prefix, uint64_t id,
                                    struct prefix_markers *markers, struct string_table *locks);

#endif
