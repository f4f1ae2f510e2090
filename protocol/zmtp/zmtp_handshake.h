/* zmtp_handshake.h - how a ZMTP connection begins: greeting, mechanism, metadata.
 *
 * Used by zmtp.c until the connection is ZMTP_READY. */
#ifndef PROTOCOL_ZMTP_ZMTP_HANDSHAKE_H
#define PROTOCOL_ZMTP_ZMTP_HANDSHAKE_H

#include "protocol/zmtp/zmtp.h"

/* Writes our greeting. */
void zmtp_handshake_greet(struct zmtp *zmtp);

/* Marks the greeting, which must not have been sent yet, as that of a client that can wait. */
void zmtp_handshake_mark_background(struct zmtp *zmtp);

/* Returns true if these first bytes of a peer have that mark. */
bool zmtp_handshake_is_background(struct span in);

/* False as soon as these first bytes cannot become a greeting: a peer that speaks another protocol
 * may never send 64 of them. */
bool zmtp_handshake_may_be_greeting(struct span in);

/* Handles the greeting of the peer. ERR_DENIED: another mechanism.  ERR_NOMEM. */
MUST_USE enum err zmtp_handshake_begin(struct zmtp *zmtp,
                                       const uint8_t greeting[ZMTP_GREETING_SIZE]);

/* Handles a command of the handshake. Errors are those of zmtp_next. */
MUST_USE enum err zmtp_handshake_receive(struct zmtp *zmtp, struct span command);

/* Which key was not proven yet when a peer closed a connection that we had opened. */
enum zmtp_unproven {
    ZMTP_UNPROVEN_NONE,
    ZMTP_UNPROVEN_PEER, /* no reply to HELLO: the peer does not have the key that we expect */
    ZMTP_UNPROVEN_OWN,  /* no reply to INITIATE: the peer does not accept our key */
};
enum zmtp_unproven zmtp_handshake_unproven_key(const struct zmtp *zmtp);

/* Was a connection that we opened refused, if it ended with this error? That is by another
 * mechanism, or before a key was proven. Other errors may come from a node that starts or is not
 * reachable. */
bool zmtp_handshake_is_refusal(const struct zmtp *zmtp, enum err err);

/* Reads a name, which has its length in front, and removes it from `rest`. */
bool zmtp_handshake_read_name(struct span *rest, struct span *name);

#endif
