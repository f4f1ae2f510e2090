/* lookup.h - runs a blocking call to the DNS resolver in a thread of its own.
 *
 * The resolver cannot be interrupted. If a lookup is closed early, its thread keeps running, and
 * frees the lookup when the call returns. Host names are looked up in address.h, and SRV records in
 * protocol/net/srv_lookup.h. */
#ifndef COMMON_LOOKUP_H
#define COMMON_LOOKUP_H

#include "common/bytes.h"

/* The caller embeds this as the first member of its own struct, which holds the query and the
 * result. */
struct lookup {
    void (*run)(struct lookup *lookup);
    uint32_t references; /* atomic reference count; the caller and the thread each hold one */
};

/* Copies the `size` bytes of the struct that begins with `query`, and calls `run` with the copy in
 * a new thread, in which all signals are blocked. Returns the copy, or NULL if memory runs out or
 * the thread cannot be created. */
void *lookup_open(const struct lookup *query, size_t size);

/* Returns true once `run` has returned. Until then, the caller must not read the result. */
bool lookup_is_done(const struct lookup *lookup);

/* Releases the caller's reference without waiting for the thread. `lookup` may be NULL. */
void lookup_close(struct lookup *lookup);

#endif
