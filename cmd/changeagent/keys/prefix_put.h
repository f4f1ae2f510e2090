/* prefix_put.h - builds and writes a put that resolves differences under a prefix, on the condition
 * that the prefix has not changed since they were read.
 *
 * The put is encoded here, because keys and headers may contain a NUL that struct ca_change cannot
 * carry. */
#ifndef CMD_CHANGEAGENT_KEYS_PREFIX_PUT_H
#define CMD_CHANGEAGENT_KEYS_PREFIX_PUT_H

#include "cmd/changeagent/keys/differences.h"
#include "protocol/log/change.h"

/* Set the first three members, which are borrowed, and zero the rest. */
struct prefix_put {
    const char *prefix;
    const struct change_limits *limits;
    struct span deletion_headers; /* encoded; may be empty */
    struct bytes changes;         /* encoded; discarded when they no longer fit */
    uint64_t count, changes_size; /* of all changes that were added */
};

/* Adds the change that gives a key the state `difference->to`. It is counted even if the put
 * exceeds its limits. */
void prefix_put_add(struct prefix_put *put, const struct difference *difference);

/* Returns true if the put is within its limits, or would be with one more change. */
bool prefix_put_fits(const struct prefix_put *put);
bool prefix_put_has_room(const struct prefix_put *put, const struct difference *difference);

/* Returns the size of the body, with the longest encoding of the id in its condition. */
uint64_t prefix_put_size(const struct prefix_put *put);

/* Writes a put that fits, unless a key under the prefix has changed after `base`. Returns EXIT_OK,
 * or the exit code of an error that is reported in the name of `command`. The caller explains
 * EXIT_CONFLICT. */
int prefix_put_write(const struct prefix_put *put, struct ca *ca, uint64_t base,
                     const char *command, struct ca_result *result);
void prefix_put_close(struct prefix_put *put);

#endif
