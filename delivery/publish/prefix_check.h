/* prefix_check.h - finds out whether a prefix has changed after a position in the log.
 *
 * A put that is conditional on an unchanged prefix can fail although the prefix has not changed.
 * This happens after a restore. It also happens if any key, under any prefix, was deleted after
 * that position and the cluster has since discarded its record of the deletion. A watch from the
 * same position can distinguish these cases from a real change. */
#ifndef DELIVERY_PUBLISH_PREFIX_CHECK_H
#define DELIVERY_PUBLISH_PREFIX_CHECK_H

#include "client/changeagent.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

enum prefix_verdict {
    PREFIX_UNKNOWN, /* the nodes that replied lag behind, or the check has failed */
    PREFIX_UNCHANGED,
    PREFIX_CHANGED,
    PREFIX_FORGOTTEN, /* the check needs deletions or old values that were discarded */
    PREFIX_RESTORED,  /* the cluster was restored, and the position may be lost */
};

struct prefix_check {
    enum prefix_verdict verdict;
    /* With PREFIX_CHANGED, these fields describe one of the changes that were found. With
     * PREFIX_UNCHANGED, `id` is the last change of the log that was examined. */
    uint64_t id;
    bool removes;
    char key[CHANGE_KEY_MAX + 1];
};

/* Makes a check ignore lock activity. Applications write their lock keys (row_lock.h) all the time.
 * The write, expiry or release of a lock therefore counts as a change only if the callback `needs`
 * returns true for the lock's key. */
struct prefix_needs {
    bool (*needs)(const void *owner, struct span key);
    const void *owner;
};

/* A special value for `needs`: the check ignores only writes that leave a key's value unchanged,
 * such as the renewal of a lock. A write of a private value always counts as a change, as it does
 * in the shared digest of state_digest.h. */
extern const struct prefix_needs prefix_needs_same_values;

/* Examines the changes after `base`, at least up to `head`. If the hash in a cursor is all zeros,
 * it is not compared with the log. `needs` may be NULL. Returns the errors of a watch. */
enum ca_code prefix_check_run(struct ca *ca, const char *prefix, const struct cursor *base,
                              const struct cursor *head, const struct prefix_needs *needs,
                              struct prefix_check *check);

/* Like prefix_check_run, but changes of the key `ignored` do not count. */
enum ca_code prefix_check_run_except(struct ca *ca, const char *prefix, const struct cursor *base,
                                     const struct cursor *head, const struct prefix_needs *needs,
                                     struct span ignored, struct prefix_check *check);

/* Finds out why a conditional put failed. The put's condition was that `prefix` had not changed
 * after the change `*id` in the log with the history id `history`. `current` is the id reported
 * with the conflict. `history` may be 0, and `needs` may be NULL. After PREFIX_UNCHANGED, `*id` is
 * the id to use in the next attempt. */
enum prefix_verdict prefix_check_advance(struct ca *ca, const char *prefix, uint64_t *id,
                                         uint64_t history, uint64_t current,
                                         const struct prefix_needs *needs);

#endif
