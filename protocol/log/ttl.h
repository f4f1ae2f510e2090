/* ttl.h - PURE: the time to live of a key, which is stored in a header of the key's newest change.
 *
 * Using a header avoids a new field in changes, so hashes, dumps and older clients are unaffected.
 * storage/apply/expiry.h decides when keys expire. */
#ifndef PROTOCOL_LOG_TTL_H
#define PROTOCOL_LOG_TTL_H

#include "protocol/log/change.h"

#define TTL_HEADER "changeagent-ttl" /* its value is a decimal number of seconds */

enum {
    TTL_MAX_S = 315360000, /* ten years */
    /* Even if wall clocks jump, a key lives at least for its TTL or for this long, whichever is
     * shorter. */
    TTL_GUARANTEED_S = 30,
};

/* Returns the TTL in seconds, or 0 if the change has no valid TTL. */
uint64_t ttl_of(const struct change *change);

/* Returns a static message that says what is wrong with the TTL of a change. Returns NULL if the
 * TTL is valid or absent. */
const char *ttl_check(const struct change *change);

#endif
