/* message_limits.h - size constants used by both messages and the log, and a bounded list of
 * strings.
 *
 * Nothing here depends on messages.def. A file that needs no message definitions includes this
 * header instead of message.h, so that it is not compiled again when a message changes. */
#ifndef PROTOCOL_MESSAGE_LIMITS_H
#define PROTOCOL_MESSAGE_LIMITS_H

#include "common/bytes.h"

enum {
    TEXTS_MAX = 64,
    CLUSTER_ID_SIZE = 16,
    TXID_SIZE = 16,
    /* The maximum size of a message between processes or between servers. */
    FRAME_BYTES_MAX = 10 << 20,
};

/* A list of at most TEXTS_MAX strings. */
struct texts {
    struct span at[TEXTS_MAX];
    uint32_t count;
};

#endif
