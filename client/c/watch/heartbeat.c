#include "client/c/watch/heartbeat.h"

#include "client/private.h"
#include "common/clock.h"
#include "common/hash.h"

#include <sys/auxv.h>

enum { AT_RANDOM_SIZE = 16 };

/* The request number of all heartbeats. No hello or other request uses this number, so the reply is
 * never matched to a pending request. */
enum { UNTRACKED_REQUEST = 1 };

/* The result is derived from the AT_RANDOM bytes, which the kernel generates at each exec. These
 * bytes also seed the stack protector, so they are hashed to keep them secret. */
uint64_t heartbeat_process(const char *name)
{
    const void *random = (const void *)getauxval(AT_RANDOM); /* NOLINT(performance-no-int-to-ptr) */
    uint8_t hash[HASH_SIZE];
    struct hash_state hashing;
    hash_begin(&hashing);
    hash_add(&hashing, SPAN(random, random != NULL ? AT_RANDOM_SIZE : 0));
    hash_add(&hashing, SPAN_TEXT(name));
    hash_end(&hashing, hash);
    return load_u64(hash) >> 11; /* 53 bits fit exactly in a JSON or JavaScript number */
}

bool heartbeat_send(struct ca *ca, const struct message_heartbeat *heartbeat)
{
    struct message message = {
        .type = MESSAGE_HEARTBEAT, .request = UNTRACKED_REQUEST, .heartbeat = *heartbeat};
    for (uint32_t step = 0; step < ca->endpoints.count; step++) {
        uint32_t slot = (ca->endpoints.current + step) % ca->endpoints.count;
        struct node *node = &ca->nodes[slot];
        if (ca->endpoints.at[slot].state != ENDPOINT_READY || node->is_retired ||
            rpc_send(&node->conn, &message) != ERR_NONE)
            continue;
        /* Marks the node as in use, so that we notice if it goes silent; see standby.h. */
        node->used_ms = clock_now_ms();
        return true;
    }
    return false;
}

bool consumer_send_heartbeat(struct ca *ca, const char *name, const char *prefix)
{
    return heartbeat_send(ca, &(struct message_heartbeat){SPAN_TEXT(name), SPAN_TEXT(prefix), 1});
}
