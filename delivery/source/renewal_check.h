/* renewal_check.h - PURE: recognizes a credentials file that would be the last one that its client
 * receives, because the new certificate may not watch the place where it is published. */
#ifndef DELIVERY_SOURCE_RENEWAL_CHECK_H
#define DELIVERY_SOURCE_RENEWAL_CHECK_H

#include "client/changeagent.h"

/* Returns true if both rows are credentials files for one key, and only the first may watch
 * `prefix` or its own key. `from` may be NULL. */
bool renewal_check_locks_out(const struct ca_row *from, const struct ca_row *to,
                             const char *prefix);

#endif
