/* prefix_check.h - finds out whether a prefix has changed after a position in the log.
 *
 * The condition of a put knows no histories, and it fails if a later deletion under any prefix has
 * been forgotten. A watch from the same position can tell these cases from a real change. */
#ifndef OPERATIONS_PREFIX_CHECK_H
#define OPERATIONS_PREFIX_CHECK_H

#include "client/changeagent.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

enum prefix_verdict {
    PREFIX_UNKNOWN, /* the nodes that replied lag behind, or the check has failed */
    PREFIX_UNCHANGED,
    PREFIX_CHANGED,
    PREFIX_FORGOTTEN, /* later deletions are forgotten; the keys that exist were not examined */
    PREFIX_RESTORED,  /* the present history cannot be shown to contain the position */
};

struct prefix_check {
    enum prefix_verdict verdict;
    /* With PREFIX_CHANGED, one of the changes: */
    uint64_t id;
    bool removes;
    char key[CHANGE_KEY_MAX + 1];
};

/* Examines the changes after `base`, at least up to `head`. A hash of zeros is not compared.
 * Returns the errors of a watch. */
enum ca_code prefix_check_run(struct ca *ca, const char *prefix, const struct cursor *base,
                              const struct cursor *head, struct prefix_check *check);

/* Examines a condition on `prefix` and `id` that has failed with this `current`. After
 * PREFIX_UNCHANGED, a condition with `current` as its id is equivalent. */
enum prefix_verdict prefix_check_conflict(struct ca *ca, const char *prefix, uint64_t id,
                                          uint64_t current);

#endif
