/* refused_names.h - counts the rejected connections of clients by the name in their certificate.
 *
 * The node keeps these counts because a rejected client cannot report its failure to the cluster.
 * Add a name only if the cluster's own authority has signed the certificate, because other names
 * cannot be trusted. This module does no I/O. */
#ifndef API_CORE_REFUSED_NAMES_H
#define API_CORE_REFUSED_NAMES_H

#include "common/bytes.h"

enum { REFUSED_NAMES_MAX = 16, REFUSED_NAME_SIZE = 129, REFUSED_NAMES_KEEP_MS = 15 * 60 * 1000 };

struct refused_name {
    char name[REFUSED_NAME_SIZE];
    uint64_t count, until_ms;
};

/* A zeroed struct is an empty table. If the table is full, a new name replaces the least recently
 * rejected name. */
struct refused_names {
    struct refused_name at[REFUSED_NAMES_MAX];
};

/* Counts a rejection. Returns true if the name is new. */
bool refused_names_add(struct refused_names *names, struct span name, uint64_t now_ms);

/* Appends a msgpack map from each recently rejected name to its count. Appends nothing if no name
 * was rejected recently. */
void refused_names_pack(const struct refused_names *names, uint64_t now_ms, struct bytes *out);

#endif
