/* address.h - converts endpoints to socket addresses, and back.
 *
 * An endpoint is tcp://HOST:PORT or ipc://PATH. HOST is an IPv4 address, an IPv6 address in
 * brackets, or a name; a listener may also have host * and port * or 0. Names are looked up by the
 * C library in a thread of its own (lookup.h). */
#ifndef COMMON_ADDRESS_H
#define COMMON_ADDRESS_H

#include "common/bytes.h"
#include "common/err.h"

#include <sys/socket.h>

enum {
    ADDRESS_HOST_MAX = 255, /* a DNS name has 253 characters; with its final dot and a NUL */
    ADDRESS_TEXT_MAX = 272, /* the same with scheme and port */
    ADDRESSES_MAX = 64,
};

struct address {
    struct sockaddr_storage at;
    socklen_t size;
};

struct address_lookup;

/* ERR_NOT_FOUND: the host is a name, which must be looked up.  ERR_CONFIG: not an endpoint. */
MUST_USE enum err address_parse(const char *endpoint, bool listens, struct address *address);

/* Begins to look up the name in an endpoint. NULL: no memory, no thread, or no name. */
struct address_lookup *address_lookup_open(const char *endpoint);

/* Copies the addresses that were found. ERR_BUSY: the lookup is not complete.  ERR_NOT_FOUND: there
 * is no such name. */
MUST_USE enum err address_lookup_result(struct address_lookup *lookup,
                                        struct address found[ADDRESSES_MAX], uint32_t *count);
/* As above, but waits for the lookup: for a process that starts. */
MUST_USE enum err address_lookup_wait(struct address_lookup *lookup,
                                      struct address found[ADDRESSES_MAX], uint32_t *count);
/* Returns why a lookup ended with ERR_NOT_FOUND, as a constant that begins with "unknown host". */
const char *address_lookup_reason(struct address_lookup *lookup);
void address_lookup_close(struct address_lookup *lookup); /* NULL is fine */

/* Writes an endpoint, with a numeric host and port. */
void address_print(const struct address *address, char text[ADDRESS_TEXT_MAX]);

/* Lends the path of an ipc:// address; NULL: it has none, as tcp:// and ipc://@NAME. */
const char *address_path(const struct address *address);

#endif
