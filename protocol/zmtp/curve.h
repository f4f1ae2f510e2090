/* curve.h - CurveZMQ (rfc.zeromq.org/spec/26) by libsodium: the handshake, and encrypted messages.
 *
 * Bytes of commands in, bytes of commands out; sockets are elsewhere. Each side proves its
 * long-term key and makes a short-term one for this connection. Each message has a nonce that only
 * grows, so that a repeated one is refused. libzmq can be the peer. */
#ifndef PROTOCOL_ZMTP_CURVE_H
#define PROTOCOL_ZMTP_CURVE_H

#include "common/keys.h"

enum {
    CURVE_MAC_SIZE = 16,
    CURVE_HEAD_SIZE = 16,   /* of a MESSAGE command: name and nonce */
    CURVE_COOKIE_SIZE = 96, /* sent back by the client as it is */
    CURVE_METADATA_MAX = 512,
    CURVE_COMMAND_MAX = 8192, /* of the handshake, with the metadata of the peer */
};

/* Bytes before the body in a MESSAGE command: name, nonce, MAC, one byte of flags. */
#define CURVE_BEFORE (CURVE_HEAD_SIZE + CURVE_MAC_SIZE + 1)

enum curve_step {
    CURVE_HELLO,    /* the server waits for it, or the client has not sent it */
    CURVE_WELCOME,  /* the client waits for it */
    CURVE_INITIATE, /* the server waits for it */
    CURVE_READY,    /* the client waits for it */
    CURVE_DONE,
};

struct curve {
    enum curve_step step;
    bool server;
    uint8_t public_key[KEY_SIZE], secret_key[KEY_SIZE]; /* our long-term keys */
    uint8_t peer_key[KEY_SIZE]; /* long-term; that of a client is proven at CURVE_DONE */
    uint8_t short_public[KEY_SIZE], short_secret[KEY_SIZE], peer_short[KEY_SIZE];
    uint8_t shared[KEY_SIZE]; /* secret, from the two short-term keys */
    uint8_t cookie[CURVE_COOKIE_SIZE];
    uint64_t sent, received;             /* the last nonce in each direction */
    size_t unsealed;                     /* bytes of the arriving message that are decrypted */
    size_t discarded;                    /* of those bytes: removed by curve_discard */
    _Alignas(16) uint8_t mac_state[256]; /* of those bytes */
};

/* `server`: the key that the server must prove; NULL: we are the server. */
void curve_open(struct curve *curve, const struct keys *own, const uint8_t *server);
void curve_close(struct curve *curve); /* wipes */

/* Writes the first command of the client, HELLO. */
void curve_send_hello(struct curve *curve, struct bytes *out);

/* Handles a command of the handshake, and writes the next one to `out`, if there is one. `own`: our
 * metadata. `peer`: appended to with that of the peer, at CURVE_DONE. ERR_BAD_MESSAGE: not the
 * expected command, or not encrypted for us.  ERR_NOMEM. */
MUST_USE enum err curve_receive(struct curve *curve, struct span command, struct span own,
                                struct bytes *out, struct bytes *peer);

/* For a server whose metadata depends on that of the peer: writes another READY, to be sent instead
 * of the one from curve_receive. ERR_NOMEM. */
MUST_USE enum err curve_send_ready(struct curve *curve, struct span own, struct bytes *out);

/* Encrypts `size` bytes in place, and fills in the CURVE_BEFORE bytes before them. */
void curve_seal(struct curve *curve, uint8_t *body, size_t size, uint8_t flags);

/* A byte in the body of a message that was sealed when curve->sent became `nonce`. */
struct curve_position {
    uint64_t nonce;
    size_t offset;
};

/* Encrypts a range of that body once more, in place. The plain text must be the same as it was,
 * because two different texts under one nonce would reveal each other. */
void curve_seal_again(const struct curve *curve, struct curve_position position, uint8_t *data,
                      size_t size);

/* Decrypts a MESSAGE command in place, and lends its body. ERR_BAD_MESSAGE: not such a command,
 * changed on the way, or a repeated one. */
MUST_USE enum err curve_unseal(struct curve *curve, uint8_t *command, size_t size, uint8_t *flags,
                               struct span *body);

/* Decrypts in place what has arrived of a large MESSAGE command, so that little work remains for
 * curve_unseal. Nothing is authenticated, or may be used, until that has succeeded. */
void curve_unseal_ahead(struct curve *curve, uint8_t *command, size_t arrived);

/* As curve_unseal_ahead, for a command that is too large to keep. Returns the number of bytes after
 * the first `kept` that the caller must remove from it. curve_unseal authenticates them too. */
size_t curve_discard(struct curve *curve, uint8_t *command, size_t arrived, size_t kept);

#endif
