#include "delivery/format/row_lock.h"

#include "common/text.h"
#include "delivery/format/row_header.h"

/* Consul's clients give these flags to the key that lists the holders of a semaphore. That key
 * counts as a lock although no session holds it, because deleting it would let the semaphore admit
 * a second set of holders. */
#define SEMAPHORE_FLAGS "16210313421097356768"

#define SESSION_STATE_PREFIX "_consul/"

enum row_lock row_lock_of(const struct ca_row *row)
{
    if (row == NULL)
        return ROW_LOCK_NONE;
    if (row_has_ttl(row))
        return ROW_LOCK_TTL;
    if (span_is(row_header(row, "flags"), SEMAPHORE_FLAGS))
        return ROW_LOCK_SEMAPHORE;
    if (span_starts_with(SPAN_OF(row->key), SPAN_TEXT(SESSION_STATE_PREFIX)))
        return ROW_LOCK_SESSION_STATE;
    return row_header(row, ROW_LOCK_SESSION_HEADER).size > 0 ? ROW_LOCK_SESSION : ROW_LOCK_NONE;
}

bool row_has_lock_holder(const struct ca_row *row)
{
    enum row_lock lock = row_lock_of(row);
    if (lock != ROW_LOCK_TTL)
        return lock != ROW_LOCK_NONE;
    return row_header(row, ROW_LOCK_HEADER).size > 0 ||
           span_starts_with(SPAN_OF(row->key), SPAN_TEXT(SESSION_STATE_PREFIX));
}

const char *row_lock_reason(const struct ca_row *row)
{
    static const char *const reasons[] = {
        [ROW_LOCK_NONE] = "it was a lock",
        [ROW_LOCK_TTL] = "it has a TTL, as a lock does",
        [ROW_LOCK_SEMAPHORE] = "it is the lock of a Consul semaphore",
        [ROW_LOCK_SESSION_STATE] = "it records Consul's sessions and locks",
        [ROW_LOCK_SESSION] = "it is locked by a Consul session",
    };
    return reasons[row_lock_of(row)];
}

bool row_lock_was_acquired(const struct ca_row *row)
{
    return row_header(row, "consul-locks").size > 0;
}
