/* prefix_write.h - writes any number of changes under a prefix, or rehearses the write as a dry
 * run. The changes are sent in one put if they fit. Otherwise they are sent in several puts, and a
 * marker key shows that the prefix is incomplete until the last put (prefix_steps.h). */
#ifndef DELIVERY_PUBLISH_PREFIX_WRITE_H
#define DELIVERY_PUBLISH_PREFIX_WRITE_H

#include "delivery/publish/prefix_changes.h"
#include "delivery/publish/prefix_check.h"
#include "delivery/publish/prefix_edits.h"
#include "delivery/publish/prefix_steps.h"
#include "protocol/log/conditions.h"

/* Describes one write. All pointers are borrowed from the caller. */
struct prefix_write {
    struct ca *ca;
    const char *prefix; /* ends in / */
    const struct change_limits *limits;
    const struct prefix_changes *changes;
    uint64_t base; /* the prefix must be unchanged after this id */
    /* The log's history id when `base` was read, to detect a restore. 0 skips this check. */
    uint64_t history;
    const struct prefix_needs *needs; /* may be NULL */
    /* Allows several puts. If false, all changes are sent in one put, even if that put exceeds the
     * cluster's limits. */
    bool is_large;
    const char *tree; /* stored in the marker to identify this publish */
    /* The markers that exist at `base`, or NULL if there are none. The markers that the changes
     * need are added to this set. The caller has checked with prefix_markers_find_foreign that it
     * may take over the existing markers. */
    struct prefix_markers *markers;
    /* An optional extra change and condition. Both are added to the put that makes the publish
     * irrevocable: the single put of a small publish, or the PREFIX_STEP_BEGIN put of a large
     * one. */
    const struct change *extra;
    const struct condition *extra_condition;
    /* Reports how many changes are done. May be NULL. */
    void (*on_progress)(void *owner, uint64_t done, uint64_t total);
    void *owner;
};

struct prefix_outcome {
    /* The result of the last put, or of the first failure. An I/O error on the temporary file that
     * holds the changes is reported as CA_NOMEM. */
    struct ca_result result;
    enum prefix_verdict verdict; /* the cause of a CA_CONFLICT; see prefix_batch_write */
    bool is_extra_unmet;         /* `extra_condition` caused the conflict */
    /* True once the put that carries `extra` has succeeded. If a later put fails, the marker key
     * remains. */
    bool has_begun;
    bool is_undone; /* after a failure, the markers were deleted again */
    uint32_t put_count;
    struct prefix_edit_totals edits; /* changes by other clients during the write */
};

/* Returns true if the write takes several puts. */
bool prefix_write_needs_marker(const struct prefix_write *write);

/* Performs a dry run, in which the cluster checks permissions and runs validators for the changes,
 * the markers and `extra`. It is paced to stay within the cluster's failed_writes_s limit.
 * `result->error` is CA_OK if everything would be accepted. */
void prefix_write_rehearse(const struct prefix_write *write, struct ca_result *result);

/* Writes the changes, without a rehearsal. There must be something to write or a marker to remove.
 */
void prefix_write_run(const struct prefix_write *write, struct prefix_outcome *outcome);

/* Scans a prefix at `id`, for a caller that has not scanned it already. Records the marker keys
 * under the prefix in `markers`, which must be open, and adds the keys that are used as locks
 * (row_lock.h) to `locks`. Returns an error of ca_scan_at. */
enum ca_code prefix_write_read_keys(struct ca *ca, const char *prefix, uint64_t id,
                                    struct prefix_markers *markers, struct string_table *locks);

#endif
