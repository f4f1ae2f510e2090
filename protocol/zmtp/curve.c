/* curve.c - HELLO, WELCOME, INITIATE, READY, and then MESSAGE.
 *
 * HELLO and WELCOME use the same pair of keys, so each side computes their secret once. It stays in
 * curve->shared until the secret of the two short-term keys replaces it. */
#include "protocol/zmtp/curve.h"

#include "common/clock.h"

#include <assert.h>
#include <sodium.h>

enum {
    NONCE_SIZE = 24,
    LONG_NONCE = 16,  /* random, with a long-term key */
    SHORT_NONCE = 8,  /* counted */
    HELLO_SIZE = 200, /* name, version, 72 zeros, short-term key, nonce, 64 encrypted zeros */
    HELLO_KEY = 80,
    HELLO_NONCE = 112,
    HELLO_BOX = 120,
    HELLO_PLAIN = 64,
    WELCOME_SIZE = 168, /* name, nonce, encrypted: short-term key and cookie */
    WELCOME_PLAIN = KEY_SIZE + CURVE_COOKIE_SIZE,
    INITIATE_COOKIE = 9,
    INITIATE_NONCE = INITIATE_COOKIE + CURVE_COOKIE_SIZE,
    INITIATE_BOX = INITIATE_NONCE + SHORT_NONCE,
    VOUCH_PLAIN = 2 * KEY_SIZE,
    VOUCH_BOX = VOUCH_PLAIN + CURVE_MAC_SIZE,
    INITIATE_FIXED = KEY_SIZE + LONG_NONCE + VOUCH_BOX, /* then the metadata */
    READY_NONCE = 6,
    READY_BOX = READY_NONCE + SHORT_NONCE,
};

_Static_assert(KEY_SIZE == crypto_box_PUBLICKEYBYTES && KEY_SIZE == crypto_box_SECRETKEYBYTES &&
                   KEY_SIZE == crypto_box_BEFORENMBYTES && NONCE_SIZE == crypto_box_NONCEBYTES &&
                   CURVE_MAC_SIZE == crypto_box_MACBYTES,
               "keys, nonces and MACs of libsodium have the sizes of the protocol");
_Static_assert(CURVE_METADATA_MAX + INITIATE_FIXED + CURVE_MAC_SIZE + INITIATE_BOX <=
                   CURVE_COMMAND_MAX,
               "a command of the handshake fits");

/* ---- nonces and names ------------------------------------------------------------------------ */

static void save_nonce(uint8_t *at, uint64_t number)
{
    for (int i = 0; i < SHORT_NONCE; i++)
        at[i] = (uint8_t)(number >> 8 * (SHORT_NONCE - 1 - i));
}

static uint64_t load_nonce(const uint8_t *at)
{
    uint64_t number = 0;
    for (int i = 0; i < SHORT_NONCE; i++)
        number = number << 8 | at[i];
    return number;
}

/* A prefix of 16 letters and 8 bytes, or of 8 letters and 16 bytes. */
static void make_nonce(uint8_t nonce[NONCE_SIZE], const char *prefix, const uint8_t *rest)
{
    size_t size = strlen(prefix);
    assert(size == NONCE_SIZE - SHORT_NONCE || size == NONCE_SIZE - LONG_NONCE);
    memcpy(nonce, prefix, size);
    memcpy(nonce + size, rest, NONCE_SIZE - size);
}

/* A command begins with the length of its name, and the name. */
static bool is_named(struct span command, const char *name, size_t size_min)
{
    size_t size = strlen(name);
    return command.size >= size_min && command.size > size && command.data[0] == size &&
           memcmp(command.data + 1, name, size) == 0;
}

static uint8_t *begin_command(struct bytes *out, const char *name, size_t size)
{
    uint8_t *at = bytes_reserve(out, size);
    if (at == NULL)
        return NULL;
    memset(at, 0, size);
    at[0] = (uint8_t)strlen(name);
    memcpy(at + 1, name, at[0]);
    out->size += size;
    return at;
}

/* ---- opening --------------------------------------------------------------------------------- */

void curve_open(struct curve *curve, const struct keys *own, const uint8_t *server)
{
    *curve = (struct curve){.server = server == NULL};
    memcpy(curve->public_key, own->public_key, KEY_SIZE);
    memcpy(curve->secret_key, own->secret_key, KEY_SIZE);
    if (server != NULL)
        memcpy(curve->peer_key, server, KEY_SIZE);
    int rc = sodium_init();
    assert(rc >= 0);
}

void curve_close(struct curve *curve)
{
    sodium_memzero(curve, sizeof *curve);
}

/* ---- the server's side ----------------------------------------------------------------------- */

static enum err receive_hello(struct curve *curve, struct span command, struct bytes *out)
{
    uint8_t nonce[NONCE_SIZE], plain[WELCOME_PLAIN];
    if (!is_named(command, "HELLO", HELLO_SIZE) || command.size != HELLO_SIZE ||
        command.data[6] != 1 || command.data[7] != 0)
        return ERR_BAD_MESSAGE;
    memcpy(curve->peer_short, command.data + HELLO_KEY, KEY_SIZE);
    curve->received = load_nonce(command.data + HELLO_NONCE);
    make_nonce(nonce, "CurveZMQHELLO---", command.data + HELLO_NONCE);
    if (crypto_box_beforenm(curve->shared, curve->peer_short, curve->secret_key) != 0 ||
        crypto_box_open_easy_afternm(plain, command.data + HELLO_BOX, HELLO_PLAIN + CURVE_MAC_SIZE,
                                     nonce, curve->shared) != 0)
        return ERR_BAD_MESSAGE;
    /* Keys are made only now: a silent client costs nothing. */
    crypto_box_keypair(curve->short_public, curve->short_secret);
    /* The protocol lets a server keep its state in the cookie. Here it stays in memory, and the
     * cookie is a random secret that must come back. */
    random_fill(curve->cookie, sizeof curve->cookie);
    uint8_t *at = begin_command(out, "WELCOME", WELCOME_SIZE);
    if (at == NULL)
        return ERR_NOMEM;
    random_fill(at + 8, LONG_NONCE);
    make_nonce(nonce, "WELCOME-", at + 8);
    memcpy(plain, curve->short_public, KEY_SIZE);
    memcpy(plain + KEY_SIZE, curve->cookie, CURVE_COOKIE_SIZE);
    int rc =
        crypto_box_easy_afternm(at + 8 + LONG_NONCE, plain, sizeof plain, nonce, curve->shared);
    assert(rc == 0);
    curve->step = CURVE_INITIATE;
    return ERR_NONE;
}

/* The vouch, made with the client's long-term key, contains its short-term key and our key. So the
 * client owns both keys, and wants to talk to this server. */
static bool is_vouched(struct curve *curve, const uint8_t *plain)
{
    uint8_t nonce[NONCE_SIZE], vouch[VOUCH_PLAIN];
    make_nonce(nonce, "VOUCH---", plain + KEY_SIZE);
    return crypto_box_open_easy(vouch, plain + KEY_SIZE + LONG_NONCE, VOUCH_BOX, nonce, plain,
                                curve->short_secret) == 0 &&
           sodium_memcmp(vouch, curve->peer_short, KEY_SIZE) == 0 &&
           sodium_memcmp(vouch + KEY_SIZE, curve->public_key, KEY_SIZE) == 0;
}

static bool accept_nonce(struct curve *curve, const uint8_t *at)
{
    uint64_t number = load_nonce(at);
    if (number <= curve->received)
        return false;
    curve->received = number;
    return true;
}

enum err curve_send_ready(struct curve *curve, struct span own, struct bytes *out)
{
    uint8_t nonce[NONCE_SIZE];
    uint8_t *at = begin_command(out, "READY", READY_BOX + CURVE_MAC_SIZE + own.size);
    if (at == NULL)
        return ERR_NOMEM;
    save_nonce(at + READY_NONCE, ++curve->sent);
    make_nonce(nonce, "CurveZMQREADY---", at + READY_NONCE);
    int rc = crypto_box_easy_afternm(at + READY_BOX, own.data, own.size, nonce, curve->shared);
    assert(rc == 0);
    curve->step = CURVE_DONE;
    return ERR_NONE;
}

static enum err receive_initiate(struct curve *curve, struct span command, struct span own,
                                 struct bytes *out, struct bytes *peer)
{
    uint8_t nonce[NONCE_SIZE], plain[CURVE_COMMAND_MAX];
    size_t size_min = INITIATE_BOX + CURVE_MAC_SIZE + INITIATE_FIXED;
    if (!is_named(command, "INITIATE", size_min) ||
        sodium_memcmp(command.data + INITIATE_COOKIE, curve->cookie, CURVE_COOKIE_SIZE) != 0 ||
        !accept_nonce(curve, command.data + INITIATE_NONCE) ||
        crypto_box_beforenm(curve->shared, curve->peer_short, curve->short_secret) != 0)
        return ERR_BAD_MESSAGE;
    make_nonce(nonce, "CurveZMQINITIATE", command.data + INITIATE_NONCE);
    if (crypto_box_open_easy_afternm(plain, command.data + INITIATE_BOX,
                                     command.size - INITIATE_BOX, nonce, curve->shared) != 0 ||
        !is_vouched(curve, plain))
        return ERR_BAD_MESSAGE;
    memcpy(curve->peer_key, plain, KEY_SIZE);
    bytes_append(peer, plain + INITIATE_FIXED, command.size - size_min);
    return curve_send_ready(curve, own, out);
}

/* ---- the client's side ----------------------------------------------------------------------- */

void curve_send_hello(struct curve *curve, struct bytes *out)
{
    static const uint8_t zeros[HELLO_PLAIN];
    uint8_t nonce[NONCE_SIZE], *at = begin_command(out, "HELLO", HELLO_SIZE);
    assert(!curve->server && curve->step == CURVE_HELLO);
    crypto_box_keypair(curve->short_public, curve->short_secret);
    bool is_valid = crypto_box_beforenm(curve->shared, curve->peer_key, curve->short_secret) == 0;
    if (!is_valid)
        random_fill(curve->shared, sizeof curve->shared); /* so that no WELCOME is accepted */
    curve->step = CURVE_WELCOME;
    if (at == NULL)
        return;
    at[6] = 1; /* version 1.0 */
    memcpy(at + HELLO_KEY, curve->short_public, KEY_SIZE);
    save_nonce(at + HELLO_NONCE, ++curve->sent);
    make_nonce(nonce, "CurveZMQHELLO---", at + HELLO_NONCE);
    if (!is_valid)
        return; /* the server will reject a box of zeros */
    int rc = crypto_box_easy_afternm(at + HELLO_BOX, zeros, sizeof zeros, nonce, curve->shared);
    assert(rc == 0);
}

static enum err send_initiate(struct curve *curve, struct span own, struct bytes *out)
{
    uint8_t nonce[NONCE_SIZE], plain[CURVE_COMMAND_MAX], vouch[VOUCH_PLAIN];
    size_t size = INITIATE_FIXED + own.size;
    uint8_t *at = begin_command(out, "INITIATE", INITIATE_BOX + CURVE_MAC_SIZE + size);
    if (at == NULL)
        return ERR_NOMEM;
    memcpy(plain, curve->public_key, KEY_SIZE);
    random_fill(plain + KEY_SIZE, LONG_NONCE);
    make_nonce(nonce, "VOUCH---", plain + KEY_SIZE);
    memcpy(vouch, curve->short_public, KEY_SIZE);
    memcpy(vouch + KEY_SIZE, curve->peer_key, KEY_SIZE);
    if (crypto_box_easy(plain + KEY_SIZE + LONG_NONCE, vouch, sizeof vouch, nonce,
                        curve->peer_short, curve->secret_key) != 0)
        return ERR_BAD_MESSAGE;
    memcpy(plain + INITIATE_FIXED, own.data, own.size);
    memcpy(at + INITIATE_COOKIE, curve->cookie, CURVE_COOKIE_SIZE);
    save_nonce(at + INITIATE_NONCE, ++curve->sent);
    make_nonce(nonce, "CurveZMQINITIATE", at + INITIATE_NONCE);
    int rc = crypto_box_easy_afternm(at + INITIATE_BOX, plain, size, nonce, curve->shared);
    assert(rc == 0);
    curve->step = CURVE_READY;
    return ERR_NONE;
}

static enum err receive_welcome(struct curve *curve, struct span command, struct span own,
                                struct bytes *out)
{
    uint8_t nonce[NONCE_SIZE], plain[WELCOME_PLAIN];
    if (!is_named(command, "WELCOME", WELCOME_SIZE) || command.size != WELCOME_SIZE)
        return ERR_BAD_MESSAGE;
    make_nonce(nonce, "WELCOME-", command.data + 8);
    if (crypto_box_open_easy_afternm(plain, command.data + 8 + LONG_NONCE,
                                     sizeof plain + CURVE_MAC_SIZE, nonce, curve->shared) != 0)
        return ERR_BAD_MESSAGE;
    memcpy(curve->peer_short, plain, KEY_SIZE);
    memcpy(curve->cookie, plain + KEY_SIZE, CURVE_COOKIE_SIZE);
    if (crypto_box_beforenm(curve->shared, curve->peer_short, curve->short_secret) != 0)
        return ERR_BAD_MESSAGE;
    return send_initiate(curve, own, out);
}

static enum err receive_ready(struct curve *curve, struct span command, struct bytes *peer)
{
    uint8_t nonce[NONCE_SIZE], plain[CURVE_COMMAND_MAX];
    if (!is_named(command, "READY", READY_BOX + CURVE_MAC_SIZE) ||
        !accept_nonce(curve, command.data + READY_NONCE))
        return ERR_BAD_MESSAGE;
    make_nonce(nonce, "CurveZMQREADY---", command.data + READY_NONCE);
    if (crypto_box_open_easy_afternm(plain, command.data + READY_BOX, command.size - READY_BOX,
                                     nonce, curve->shared) != 0)
        return ERR_BAD_MESSAGE;
    bytes_append(peer, plain, command.size - READY_BOX - CURVE_MAC_SIZE);
    curve->step = CURVE_DONE;
    return ERR_NONE;
}

enum err curve_receive(struct curve *curve, struct span command, struct span own, struct bytes *out,
                       struct bytes *peer)
{
    assert(own.size <= CURVE_METADATA_MAX);
    if (command.size > CURVE_COMMAND_MAX)
        return ERR_BAD_MESSAGE;
    switch (curve->step) {
    case CURVE_HELLO:
        return receive_hello(curve, command, out);
    case CURVE_WELCOME:
        return receive_welcome(curve, command, own, out);
    case CURVE_INITIATE:
        return receive_initiate(curve, command, own, out, peer);
    case CURVE_READY:
        return receive_ready(curve, command, peer);
    case CURVE_DONE:
        break;
    }
    return ERR_BAD_MESSAGE;
}

/* ---- messages -------------------------------------------------------------------------------- */

static const char *prefix_of(bool from_server)
{
    return from_server ? "CurveZMQMESSAGES" : "CurveZMQMESSAGEC";
}

void curve_seal(struct curve *curve, uint8_t *body, size_t size, uint8_t flags)
{
    uint8_t nonce[NONCE_SIZE], *at = body - CURVE_BEFORE, *mac = at + CURVE_HEAD_SIZE;
    assert(curve->step == CURVE_DONE);
    memcpy(at, "\x07MESSAGE", 8);
    save_nonce(at + 8, ++curve->sent);
    make_nonce(nonce, prefix_of(curve->server), at + 8);
    body[-1] = flags;
    crypto_box_detached_afternm(body - 1, mac, body - 1, size + 1, nonce, curve->shared);
}

/* The steps of crypto_box_open_detached_afternm, for a message in parts. The first 32 bytes of the
 * key stream are the key of the MAC, so every part but the last ends 32 bytes into a block. */
enum { BLOCK_SIZE = 64, MAC_KEY_SIZE = crypto_onetimeauth_KEYBYTES, AHEAD_MIN = 65536 };

_Static_assert(sizeof(crypto_onetimeauth_state) == sizeof((struct curve){0}.mac_state), "fits");

void curve_seal_again(const struct curve *curve, struct curve_position position, uint8_t *data,
                      size_t size)
{
    uint8_t nonce[NONCE_SIZE], number[SHORT_NONCE], block[BLOCK_SIZE] = {0};
    size_t at = MAC_KEY_SIZE + 1 + position.offset; /* the byte of flags precedes the body */
    size_t skipped = at % BLOCK_SIZE, head = min_u64(size, BLOCK_SIZE - skipped);
    save_nonce(number, position.nonce);
    make_nonce(nonce, prefix_of(curve->server), number);
    memcpy(block + skipped, data, head);
    crypto_stream_xsalsa20_xor_ic(block, block, sizeof block, nonce, at / BLOCK_SIZE,
                                  curve->shared);
    memcpy(data, block + skipped, head);
    sodium_memzero(block, sizeof block);
    crypto_stream_xsalsa20_xor_ic(data + head, data + head, size - head, nonce, at / BLOCK_SIZE + 1,
                                  curve->shared);
}

static void unseal_part(struct curve *curve, uint8_t *command, size_t end)
{
    uint8_t nonce[NONCE_SIZE], *sealed = command + CURVE_HEAD_SIZE + CURVE_MAC_SIZE;
    crypto_onetimeauth_state *mac = (void *)curve->mac_state;
    make_nonce(nonce, prefix_of(!curve->server), command + 8);
    if (curve->unsealed == 0) {
        uint8_t block[BLOCK_SIZE] = {0};
        curve->unsealed = BLOCK_SIZE - MAC_KEY_SIZE;
        memcpy(block + MAC_KEY_SIZE, sealed, curve->unsealed);
        crypto_stream_xsalsa20_xor(block, block, sizeof block, nonce, curve->shared);
        crypto_onetimeauth_init(mac, block);
        crypto_onetimeauth_update(mac, sealed, curve->unsealed);
        memcpy(sealed, block + MAC_KEY_SIZE, curve->unsealed);
        sodium_memzero(block, sizeof block);
    }
    assert(end >= curve->unsealed);
    uint8_t *at = sealed + (curve->unsealed - curve->discarded);
    crypto_onetimeauth_update(mac, at, end - curve->unsealed);
    crypto_stream_xsalsa20_xor_ic(at, at, end - curve->unsealed, nonce,
                                  (MAC_KEY_SIZE + curve->unsealed) / BLOCK_SIZE, curve->shared);
    curve->unsealed = end;
}

/* Returns true if the message is authentic. */
static bool unseal_rest(struct curve *curve, uint8_t *command, size_t sealed)
{
    uint8_t mac[CURVE_MAC_SIZE];
    unseal_part(curve, command, sealed + curve->discarded);
    crypto_onetimeauth_final((void *)curve->mac_state, mac);
    curve->unsealed = curve->discarded = 0;
    return crypto_verify_16(mac, command + CURVE_HEAD_SIZE) == 0;
}

void curve_unseal_ahead(struct curve *curve, uint8_t *command, size_t arrived)
{
    if (curve->step != CURVE_DONE || arrived < AHEAD_MIN)
        return;
    size_t sealed = arrived + curve->discarded - CURVE_HEAD_SIZE - CURVE_MAC_SIZE;
    unseal_part(curve, command, sealed - (MAC_KEY_SIZE + sealed) % BLOCK_SIZE);
}

size_t curve_discard(struct curve *curve, uint8_t *command, size_t arrived, size_t kept)
{
    assert(kept >= CURVE_BEFORE);
    curve_unseal_ahead(curve, command, arrived);
    size_t decrypted = CURVE_HEAD_SIZE + CURVE_MAC_SIZE + curve->unsealed - curve->discarded;
    size_t size = sub_or_zero(decrypted, kept);
    curve->discarded += size;
    return size;
}

enum err curve_unseal(struct curve *curve, uint8_t *command, size_t size, uint8_t *flags,
                      struct span *body)
{
    uint8_t nonce[NONCE_SIZE], *mac = command + CURVE_HEAD_SIZE, *sealed_at = mac + CURVE_MAC_SIZE;
    if (curve->step != CURVE_DONE || !is_named(SPAN(command, size), "MESSAGE", CURVE_BEFORE) ||
        load_nonce(command + 8) <= curve->received)
        return ERR_BAD_MESSAGE;
    make_nonce(nonce, prefix_of(!curve->server), command + 8);
    size_t sealed = size - CURVE_HEAD_SIZE - CURVE_MAC_SIZE;
    bool is_authentic = curve->unsealed > 0
                            ? unseal_rest(curve, command, sealed)
                            : crypto_box_open_detached_afternm(sealed_at, sealed_at, mac, sealed,
                                                               nonce, curve->shared) == 0;
    if (!is_authentic)
        return ERR_BAD_MESSAGE;
    curve->received = load_nonce(command + 8);
    *flags = sealed_at[0];
    *body = SPAN(sealed_at + 1, sealed - 1);
    return ERR_NONE;
}
