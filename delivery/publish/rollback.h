/* rollback.h - decides what a rollback does with each key.
 *
 * The changes are collected in a put of prefix_put.h. */
#ifndef DELIVERY_PUBLISH_ROLLBACK_H
#define DELIVERY_PUBLISH_ROLLBACK_H

#include "delivery/diff/differences.h"
#include "protocol/log/change.h"

enum rollback_action {
    ROLLBACK_KEEP,    /* the key is the same at both points */
    ROLLBACK_SKIP,    /* it is a lock (row_lock.h), or restoring it would bring one back */
    ROLLBACK_RESTORE, /* it gets the state `difference->to` */
};

/* If the earlier point is behind the marker of the prefix, moves it to the last complete state
 * before it, and sets `*inside` to the id that it had. Returns an error of ca_get_key_at. */
enum ca_code rollback_resolve_point(struct differences *differences, uint64_t *inside);

/* `differences` leads from the current state to the earlier one. Returns the next key as
 * differences_next_key does, and what to do with it. A private key stays private, also if it has
 * been deleted. Markers are kept; the caller decides what they mean. */
enum ca_code rollback_next(struct differences *differences, struct difference *difference,
                           enum rollback_action *action);

/* Builds the change for ROLLBACK_RESTORE, with the mark of a rollback, and of an undo unless
 * `undone_id` is 0. Unless `message` is NULL, it replaces the message of the value. The change
 * borrows from the difference and from `headers`. */
void rollback_change(const struct differences *differences, const struct difference *difference,
                     uint64_t undone_id, const char *message, struct bytes *headers,
                     struct change *change);

#endif
