/* checkpoint_reply.h - reads checkpoints from the replies of nodes. */
#ifndef CLIENT_C_CALLS_CHECKPOINT_REPLY_H
#define CLIENT_C_CALLS_CHECKPOINT_REPLY_H

#include "client/operate.h"
#include "protocol/message.h"

/* Copies the list of checkpoints into `into`, a struct ca_checkpoints that the caller must close
 * even after an error. Can fail with ERR_BAD_MESSAGE or ERR_NOMEM. */
MUST_USE enum err checkpoint_reply_copy(void *into, const struct message *reply);

/* Decodes one checkpoint from a msgpack map. Returns false if `map` is empty or malformed. */
bool checkpoint_reply_copy_one(struct span map, struct ca_checkpoint *checkpoint);

#endif
