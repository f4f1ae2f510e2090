/* message_limits.h - the sizes that messages share with the log, and the bounded list of texts.
 *
 * Nothing here depends on messages.def. A file that needs no message includes this header instead
 * of message.h, so that it is not compiled again when a message changes. */
#ifndef PROTOCOL_MESSAGE_LIMITS_H
#define PROTOCOL_MESSAGE_LIMITS_H

#include "common/bytes.h"

enum {
    TEXTS_MAX = 64,
    CLUSTER_ID_SIZE = 16,
    TXID_SIZE = 16,
    FRAME_BYTES_MAX = 10 << 20, /* of a message between processes or between servers */
};

/* A bounded list of texts. */
struct texts {
    struct span at[TEXTS_MAX];
    uint32_t count;
};

#endif
