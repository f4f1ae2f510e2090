/* checkpoint_reply.h - reads checkpoints from the replies of nodes. */
#ifndef CLIENT_C_CALLS_CHECKPOINT_REPLY_H
#define CLIENT_C_CALLS_CHECKPOINT_REPLY_H

#include "client/operate.h"
#include "protocol/message.h"

/* Gives the list, a struct ca_checkpoints. Close it also after an error.
 * ERR_BAD_MESSAGE, ERR_NOMEM. */
MUST_USE enum err checkpoint_reply_copy(void *into, const struct message *reply);

/* Copies one checkpoint, a msgpack map. False: it is none. */
bool checkpoint_reply_copy_one(struct span map, struct ca_checkpoint *checkpoint);

#endif
