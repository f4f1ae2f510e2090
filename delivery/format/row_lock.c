#include "delivery/format/row_lock.h"

#include "common/text.h"
#include "delivery/format/row_header.h"

#include <arpa/inet.h>

/* Consul's clients give these flags to the key that lists the holders of a semaphore. No session
 * holds that key, but without it the semaphore admits a second set of holders. */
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

static bool is_ip_address(struct span host)
{
    char text[INET_ADDRSTRLEN];
    struct in_addr address;
    return span_to_string(text, sizeof text, host) && inet_pton(AF_INET, text, &address) == 1;
}

/* `lock` writes a host name. An address and a port are how a service registers itself. */
static bool is_host_and_pid(struct span value)
{
    const uint8_t *colon = value.size > 0 ? memchr(value.data, ':', value.size) : NULL;
    uint64_t pid;
    return colon != NULL && !is_ip_address(SPAN(value.data, (size_t)(colon - value.data))) &&
           parse_u64(SPAN(colon + 1, value.size - (size_t)(colon + 1 - value.data)), &pid);
}

bool row_has_lock_holder(const struct ca_row *row)
{
    enum row_lock lock = row_lock_of(row);
    if (lock != ROW_LOCK_TTL)
        return lock != ROW_LOCK_NONE;
    return is_host_and_pid(SPAN_OF(row->data)) ||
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
