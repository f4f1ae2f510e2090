/* renewal_check.h - recognizes a published credentials file that its client would reject, or that
 * would keep the client from receiving further renewals. */
#ifndef DELIVERY_SOURCE_RENEWAL_CHECK_H
#define DELIVERY_SOURCE_RENEWAL_CHECK_H

#include "client/changeagent.h"

/* Returns true if replacing `from` with `to` would take away a client's permission to watch
 * `prefix`, or to watch the key that stores the file. Returns false unless both rows are
 * credentials files for the same public key. `from` may be NULL. */
bool renewal_check_locks_out(const struct ca_row *from, const struct ca_row *to,
                             const char *prefix);

/* The files of a publish that would cause the same kind of problem. */
struct renewal_harm {
    uint64_t count;
    const char *path, *reason; /* path and reason for the first such file; borrowed */
};

struct renewal_check {
    struct renewal_harm rejected, locked_out;
};

/* Checks the replacement of the credentials `from` with `to`. Records `path` under `rejected` if
 * the client would reject `to`. Records `path` under `locked_out` if, with `to`, the client might
 * be unable to connect to the nodes that `ca` uses. Does nothing unless both rows are credentials
 * files without a secret. `from` may be NULL. */
void renewal_check_add(struct renewal_check *check, const struct ca *ca, const char *path,
                       const struct ca_row *from, const struct ca_row *to);

/* Prints a warning for each kind of problem that was recorded. */
void renewal_check_warn(const struct renewal_check *check);

#endif
