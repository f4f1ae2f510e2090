/* prefix_edits.h - the keys that other clients change while a writer is in the middle of a publish
 * of several puts (prefix_marker.h).
 *
 * The writer leaves these keys out of its remaining puts. The result is the same as if the edits
 * had been made after the writer's last put. */
#ifndef DELIVERY_PUBLISH_PREFIX_EDITS_H
#define DELIVERY_PUBLISH_PREFIX_EDITS_H

#include "client/changeagent.h"
#include "common/string_table.h"
#include "delivery/publish/prefix_check.h"

struct prefix_edit_totals {
    uint64_t count;                    /* changes by other clients, excluding locks */
    uint64_t kept_count;               /* number of keys that the writer skipped */
    char kept_key[CHANGE_KEY_MAX + 1]; /* one of the skipped keys */
};

/* Set the first four members, which are borrowed, and zero the rest. */
struct prefix_edits {
    struct ca *ca;
    const char *prefix;
    /* Expected history id, to detect a restore; 0 skips the check. */
    uint64_t history;
    const struct string_table *markers; /* keys that mark this publish as incomplete */
    /* The last change that has been read. The caller sets it before the first read. */
    uint64_t read_to;
    uint64_t own_first, own_last; /* id range of the writer's last put, which is ignored */
    uint64_t count;               /* changes by other clients, excluding locks */
    struct string_table keys;
    /* One flag per entry of `keys`, set if the writer must skip the key. If the key is a lock, the
     * flag is cleared when the lock is released. */
    struct bytes is_kept;
};

/* Reads the changes after `read_to`, up to the end of the log. Sets `*verdict` to PREFIX_UNCHANGED
 * if the writer may continue, PREFIX_CHANGED if another writer has taken over a marker key, or
 * PREFIX_RESTORED if the cluster was restored. Returns an error of ca_head or ca_list_keys. */
enum ca_code prefix_edits_read(struct prefix_edits *edits, enum prefix_verdict *verdict);

bool prefix_edits_has_key(const struct prefix_edits *edits, struct span key);
void prefix_edits_close(struct prefix_edits *edits);

#endif
