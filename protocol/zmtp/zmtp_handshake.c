/* zmtp_handshake.c - greeting and metadata; the commands of CURVE are in curve.c. */
#include "protocol/zmtp/zmtp_handshake.h"

#include "protocol/zmtp/zmtp_frame.h"

enum {
    SIGNATURE_SIZE = 10,
    BACKGROUND_AT = 1, /* in the padding of the signature, which other implementations ignore */
    BACKGROUND_MARK = 'B',
    VERSION_AT = 10,
    MECHANISM_AT = 12,
    MECHANISM_SIZE = 20,
    SERVER_AT = 32,
};

/* ---- greeting -------------------------------------------------------------------------------- */

static void save_mechanism(const struct zmtp *zmtp, uint8_t field[MECHANISM_SIZE])
{
    const char *name = zmtp->secure ? "CURVE" : "NULL";
    memset(field, 0, MECHANISM_SIZE);
    memcpy(field, name, strlen(name));
}

void zmtp_handshake_greet(struct zmtp *zmtp)
{
    uint8_t greeting[ZMTP_GREETING_SIZE] = {0xff, [9] = 0x7f, [VERSION_AT] = 3, 1};
    save_mechanism(zmtp, greeting + MECHANISM_AT);
    greeting[SERVER_AT] = zmtp->secure && zmtp->options->listens;
    bytes_append(&zmtp->out, greeting, sizeof greeting);
}

void zmtp_handshake_mark_background(struct zmtp *zmtp)
{
    if (zmtp->out.size == ZMTP_GREETING_SIZE) /* otherwise there was no memory for it */
        zmtp->out.data[BACKGROUND_AT] = BACKGROUND_MARK;
}

bool zmtp_handshake_is_background(struct span in)
{
    return in.size > BACKGROUND_AT && in.data[BACKGROUND_AT] == BACKGROUND_MARK;
}

bool zmtp_handshake_may_be_greeting(struct span in)
{
    return (in.size < 1 || in.data[0] == 0xff) &&
           (in.size < SIGNATURE_SIZE || in.data[SIGNATURE_SIZE - 1] == 0x7f) &&
           (in.size <= VERSION_AT || in.data[VERSION_AT] >= 3);
}

/* ---- metadata -------------------------------------------------------------------------------- */

static void append_property(struct bytes *out, const char *name, const char *value)
{
    uint8_t size = (uint8_t)strlen(name), length[4] = {0, 0, 0, (uint8_t)strlen(value)};
    bytes_append(out, &size, 1);
    bytes_append(out, name, size);
    bytes_append(out, length, sizeof length);
    bytes_append(out, value, length[3]);
}

static void append_metadata(const struct zmtp *zmtp, struct bytes *out)
{
    append_property(out, "Socket-Type", zmtp->is_subscriber ? "PUB" : zmtp->options->type);
    append_property(out, "Identity", "");
}

bool zmtp_handshake_read_name(struct span *rest, struct span *name)
{
    if (rest->size < 1 || rest->size - 1 < rest->data[0])
        return false;
    *name = SPAN(rest->data + 1, rest->data[0]);
    *rest = SPAN(rest->data + 1 + name->size, rest->size - 1 - name->size);
    return true;
}

static bool read_value(struct span *rest, struct span *value)
{
    if (rest->size < 4)
        return false;
    size_t size = (size_t)rest->data[0] << 24 | (size_t)rest->data[1] << 16 |
                  (size_t)rest->data[2] << 8 | rest->data[3];
    if (rest->size - 4 < size)
        return false;
    *value = SPAN(rest->data + 4, size);
    *rest = SPAN(rest->data + 4 + size, rest->size - 4 - size);
    return true;
}

/* Socket types that may connect to a DEALER or a ROUTER. */
static bool may_connect(const struct zmtp *zmtp, struct span type)
{
    return span_is(type, "DEALER") || span_is(type, "ROUTER") ||
           span_is(type, zmtp->options->listens ? "REQ" : "REP");
}

/* Names of properties are the same in upper and lower case (rfc.zeromq.org/spec/37). */
static bool is_socket_type(struct span name)
{
    static const char wanted[] = "Socket-Type";
    return name.size == sizeof wanted - 1 &&
           strncasecmp((const char *)name.data, wanted, name.size) == 0;
}

/* A peer that does not tell its type is taken for one that may connect, as libzmq does. */
static enum err check_metadata(struct zmtp *zmtp, struct span rest)
{
    struct span name, value;
    while (rest.size > 0) {
        if (!zmtp_handshake_read_name(&rest, &name) || !read_value(&rest, &value))
            return ERR_BAD_MESSAGE;
        if (!is_socket_type(name))
            continue;
        zmtp->is_subscriber = zmtp->secure && zmtp->options->accepts_subscribers &&
                              (span_is(value, "SUB") || span_is(value, "XSUB"));
        if (!zmtp->is_subscriber && !may_connect(zmtp, value))
            return ERR_BAD_MESSAGE;
    }
    return ERR_NONE;
}

/* ---- mechanisms ------------------------------------------------------------------------------ */

static enum err send_ready(struct zmtp *zmtp)
{
    struct bytes *out = zmtp_command_begin(zmtp);
    bytes_append(out, "\x05READY", 6);
    append_metadata(zmtp, out);
    return zmtp_command_end(zmtp);
}

static enum err send_hello(struct zmtp *zmtp)
{
    curve_send_hello(&zmtp->curve, zmtp_command_begin(zmtp));
    return zmtp_command_end(zmtp);
}

/* With NULL both send READY at once. With CURVE the one that opened the connection continues. */
enum err zmtp_handshake_begin(struct zmtp *zmtp, const uint8_t greeting[ZMTP_GREETING_SIZE])
{
    uint8_t mechanism[MECHANISM_SIZE];
    save_mechanism(zmtp, mechanism);
    if (memcmp(mechanism, greeting + MECHANISM_AT, MECHANISM_SIZE) != 0)
        return ERR_DENIED;
    zmtp->knows_ping = greeting[VERSION_AT] > 3 || greeting[VERSION_AT + 1] >= 1;
    zmtp->step = ZMTP_HANDSHAKE;
    if (!zmtp->secure)
        return send_ready(zmtp);
    return zmtp->options->listens ? ERR_NONE : send_hello(zmtp);
}

static enum err check_peer(struct zmtp *zmtp, struct span metadata)
{
    TRY(check_metadata(zmtp, metadata));
    if (zmtp->options->listens && !zmtp->options->allow(zmtp->owner, zmtp->curve.peer_key))
        return ERR_DENIED;
    return ERR_NONE;
}

/* A SUB socket stops reading its connection when its queue is full, so it could not answer a PING.
 */
static enum err answer_subscriber(struct zmtp *zmtp)
{
    SCOPED(bytes) own = {0};
    zmtp->knows_ping = false;
    append_metadata(zmtp, &own);
    zmtp_command_drop(zmtp);
    return curve_send_ready(&zmtp->curve, bytes_span(&own), zmtp_command_begin(zmtp));
}

static enum err receive_curve_command(struct zmtp *zmtp, struct span command, struct bytes *out)
{
    SCOPED(bytes) own = {.soft = zmtp->options->soft}, peer = {.soft = zmtp->options->soft};
    append_metadata(zmtp, &own);
    TRY(curve_receive(&zmtp->curve, command, bytes_span(&own), out, &peer));
    if (own.failed || peer.failed)
        return ERR_NOMEM;
    if (zmtp->curve.step == CURVE_DONE)
        TRY(check_peer(zmtp, bytes_span(&peer)));
    return zmtp->is_subscriber ? answer_subscriber(zmtp) : ERR_NONE;
}

/* A peer that is refused gets no reply, not even the one that is already written. READY has none.
 */
static enum err receive_curve(struct zmtp *zmtp, struct span command)
{
    struct bytes *out = zmtp_command_begin(zmtp);
    enum err err = receive_curve_command(zmtp, command, out);
    bool done = zmtp->curve.step == CURVE_DONE;
    if (err != ERR_NONE || (done && !zmtp->options->listens))
        zmtp_command_drop(zmtp);
    else
        err = zmtp_command_end(zmtp);
    if (err == ERR_NONE && done)
        zmtp->step = ZMTP_READY;
    return err;
}

enum err zmtp_handshake_receive(struct zmtp *zmtp, struct span command)
{
    struct span name, rest = command;
    if (!zmtp_handshake_read_name(&rest, &name) || span_is(name, "ERROR"))
        return ERR_BAD_MESSAGE;
    if (zmtp->secure)
        return receive_curve(zmtp, command);
    if (!span_is(name, "READY"))
        return ERR_BAD_MESSAGE;
    TRY(check_metadata(zmtp, rest));
    zmtp->step = ZMTP_READY;
    return ERR_NONE;
}

enum zmtp_unproven zmtp_handshake_unproven_key(const struct zmtp *zmtp)
{
    if (!zmtp->secure || zmtp->step != ZMTP_HANDSHAKE)
        return ZMTP_UNPROVEN_NONE;
    switch (zmtp->curve.step) {
    case CURVE_WELCOME:
        return ZMTP_UNPROVEN_PEER;
    case CURVE_READY:
        return ZMTP_UNPROVEN_OWN;
    default:
        return ZMTP_UNPROVEN_NONE;
    }
}

bool zmtp_handshake_is_refusal(const struct zmtp *zmtp, enum err err)
{
    return err == ERR_DENIED ||
           (err == ERR_CLOSED && zmtp_handshake_unproven_key(zmtp) != ZMTP_UNPROVEN_NONE);
}
