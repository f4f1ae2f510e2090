/* prefix_check.h - finds out whether a prefix has changed after a position in the log.
 *
 * The condition of a put also fails after a restore, or if a later deletion under any prefix has
 * been forgotten. A watch from the same position can tell these cases from a real change. */
#ifndef DELIVERY_PUBLISH_PREFIX_CHECK_H
#define DELIVERY_PUBLISH_PREFIX_CHECK_H

#include "client/changeagent.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

enum prefix_verdict {
    PREFIX_UNKNOWN, /* the nodes that replied lag behind, or the check has failed */
    PREFIX_UNCHANGED,
    PREFIX_CHANGED,
    PREFIX_FORGOTTEN, /* later deletions, or earlier values, are forgotten */
    PREFIX_RESTORED,  /* the present history cannot be shown to contain the position */
};

struct prefix_check {
    enum prefix_verdict verdict;
    /* With PREFIX_CHANGED, one of the changes. With PREFIX_UNCHANGED, `id` is the last change of
     * the log that was examined. */
    uint64_t id;
    bool removes;
    char key[CHANGE_KEY_MAX + 1];
};

/* Locks (row_lock.h) belong to running programs, which write them all the time. With this struct, a
 * check ignores that such a key was written, has expired or was released, unless the caller `needs`
 * the key to be unchanged. */
struct prefix_needs {
    bool (*needs)(const void *owner, struct span key);
    const void *owner;
};

/* With this one, a check ignores only that a key was written again as it was, as when a lock is
 * renewed. A private value always counts, as it does in the shared digest of state_digest.h. */
extern const struct prefix_needs prefix_needs_same_values;

/* Examines the changes after `base`, at least up to `head`. A hash of zeros is not compared.
 * `needs` may be NULL. Returns the errors of a watch. */
enum ca_code prefix_check_run(struct ca *ca, const char *prefix, const struct cursor *base,
                              const struct cursor *head, const struct prefix_needs *needs,
                              struct prefix_check *check);

/* The same, but changes of the key `ignored` do not count. */
enum ca_code prefix_check_run_except(struct ca *ca, const char *prefix, const struct cursor *base,
                                     const struct cursor *head, const struct prefix_needs *needs,
                                     struct span ignored, struct prefix_check *check);

/* Examines a condition on `prefix`, `*id` and `history` that has failed with this `current`. The
 * history may be 0, and `needs` NULL. After PREFIX_UNCHANGED, `*id` is the id for the next attempt.
 */
enum prefix_verdict prefix_check_advance(struct ca *ca, const char *prefix, uint64_t *id,
                                         uint64_t history, uint64_t current,
                                         const struct prefix_needs *needs);

#endif
