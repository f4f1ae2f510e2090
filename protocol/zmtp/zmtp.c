/* zmtp.c - parses what arrives, and keeps what waits to be sent. */
#include "protocol/zmtp/zmtp.h"

#include "protocol/zmtp/zmtp_frame.h"
#include "protocol/zmtp/zmtp_gaps.h"
#include "protocol/zmtp/zmtp_handshake.h"

#include <assert.h>

enum {
    PING_HEAD = 7, /* the name and a time to live */
    CONTEXT_MAX = 16,
    TRUNCATED_START = 1024, /* the bytes that are kept at the start of a frame that is too large */
};

#define READ_SIZE KiB(64)

/* ---- frames ---------------------------------------------------------------------------------- */

struct frame {
    uint8_t flags;
    size_t head, size;
};

/* ERR_NOT_FOUND: the frame is not complete; its size is known if it is not 0. */
static enum err parse_frame_head(const struct zmtp *zmtp, struct frame *frame)
{
    size_t available = zmtp->in.size - zmtp->parsed;
    *frame = (struct frame){0};
    if (available == 0)
        return ERR_NOT_FOUND;
    const uint8_t *at = zmtp->in.data + zmtp->parsed;
    frame->flags = at[0];
    if ((frame->flags & ~(ZMTP_MORE | ZMTP_LONG | ZMTP_COMMAND)) != 0 ||
        ((frame->flags & ZMTP_COMMAND) && (frame->flags & ZMTP_MORE)))
        return ERR_BAD_MESSAGE;
    frame->head = frame->flags & ZMTP_LONG ? ZMTP_LONG_HEAD : ZMTP_SHORT_HEAD;
    if (available < frame->head)
        return ERR_NOT_FOUND;
    uint64_t size = frame->flags & ZMTP_LONG ? __builtin_bswap64(load_u64(at + 1)) : at[1];
    if (size > max_u64(zmtp->options->frame_max, zmtp->options->truncated_max) + CURVE_BEFORE ||
        (zmtp->step != ZMTP_READY && size > CURVE_COMMAND_MAX))
        return ERR_LIMIT;
    frame->size = (size_t)size;
    return available - frame->head < frame->size ? ERR_NOT_FOUND : ERR_NONE;
}

/* Removes what has arrived of an incomplete frame that is too large, except for its start, and
 * reduces the size in its head accordingly. */
static void truncate_frame(struct zmtp *zmtp, const struct frame *frame)
{
    bool is_too_large = frame->size > zmtp->options->frame_max + CURVE_BEFORE;
    if (frame->size <= TRUNCATED_START || (!is_too_large && !zmtp->is_truncated))
        return;
    uint8_t *head = zmtp->in.data + zmtp->parsed, *body = head + frame->head;
    size_t arrived = zmtp->in.size - zmtp->parsed - frame->head;
    size_t size = zmtp->secure ? curve_discard(&zmtp->curve, body, arrived, TRUNCATED_START)
                               : sub_or_zero(arrived, TRUNCATED_START);
    if (size == 0)
        return;
    memmove(body + TRUNCATED_START, body + TRUNCATED_START + size,
            arrived - TRUNCATED_START - size);
    zmtp->in.size -= size;
    save_u64(head + 1, __builtin_bswap64(frame->size - size));
    zmtp->is_truncated = true;
}

/* Only a PING needs a reply. Commands of later versions are ignored. */
static void receive_command(struct zmtp *zmtp, struct span command)
{
    struct span name, rest = command;
    if (command.size < PING_HEAD || !zmtp_handshake_read_name(&rest, &name))
        return;
    if (span_is(name, "PONG") && rest.size == sizeof zmtp->pong) {
        zmtp->pong = load_u32(rest.data);
        zmtp->has_pong = true;
    }
    if (!span_is(name, "PING"))
        return;
    struct span context = SPAN(command.data + PING_HEAD, command.size - PING_HEAD);
    /* Replies to a peer that does not read must not fill the memory. */
    bool is_read = zmtp->out.size - zmtp->sent < BYTES_KEEP_CAPACITY;
    if (context.size <= CONTEXT_MAX && is_read)
        zmtp_command_append(zmtp, "PONG", context);
}

/* Turns SUBSCRIBE or CANCEL into the message of ZMTP 3.0, whose first byte overwrites the end of
 * the name. Returns false for other commands. */
static bool convert_subscription(struct zmtp *zmtp, struct span *command)
{
    struct span name, topic = *command;
    if (!zmtp->is_subscriber || !zmtp_handshake_read_name(&topic, &name) ||
        (!span_is(name, "SUBSCRIBE") && !span_is(name, "CANCEL")))
        return false;
    zmtp->in.data[topic.data - zmtp->in.data - 1] = span_is(name, "SUBSCRIBE");
    *command = SPAN(topic.data - 1, topic.size + 1);
    return true;
}

static void keep_frame(struct zmtp *zmtp, struct span body)
{
    if (zmtp->count < ZMTP_FRAMES_MAX) {
        zmtp->frames[zmtp->count].at = (size_t)(body.data - zmtp->in.data);
        zmtp->frames[zmtp->count].size = body.size;
    } else {
        zmtp->kept_from = zmtp->parsed; /* too many: the message is not delivered */
    }
    zmtp->count++;
}

static void lend_message(struct zmtp *zmtp, struct zmtp_message *message)
{
    message->count = zmtp->count;
    for (uint32_t i = 0; i < zmtp->count && zmtp->count <= ZMTP_FRAMES_MAX; i++)
        message->frames[i] = SPAN(zmtp->in.data + zmtp->frames[i].at, zmtp->frames[i].size);
    message->is_truncated = zmtp->is_truncated;
    zmtp->is_truncated = false;
    zmtp->count = 0;
    zmtp->kept_from = zmtp->parsed;
}

/* `*whole`: it was the last frame of a message. */
static enum err receive_frame(struct zmtp *zmtp, const struct frame *frame, bool *whole)
{
    uint8_t *at = zmtp->in.data + zmtp->parsed + frame->head, flags = frame->flags;
    struct span body = SPAN(at, frame->size);
    bool is_command = flags & ZMTP_COMMAND;
    zmtp->parsed += frame->head + frame->size;
    if (zmtp->step != ZMTP_READY)
        return is_command ? zmtp_handshake_receive(zmtp, body) : ERR_BAD_MESSAGE;
    if (zmtp->secure) {
        TRY(curve_unseal(&zmtp->curve, at, frame->size, &flags, &body));
        is_command = flags & ZMTP_SEALED_COMMAND;
    }
    /* Commands count, too: between the frames of a message they are kept in memory with them. */
    if (zmtp->parsed - zmtp->kept_from > zmtp->options->frame_max + KiB(1))
        return ERR_LIMIT;
    if (zmtp->is_truncated && (is_command || (flags & ZMTP_MORE)))
        return ERR_LIMIT; /* only the last frame of a message may be too large */
    if (is_command && !convert_subscription(zmtp, &body)) {
        receive_command(zmtp, body);
        return ERR_NONE;
    }
    keep_frame(zmtp, body);
    *whole = !(flags & ZMTP_MORE);
    return ERR_NONE;
}

static enum err receive_greeting(struct zmtp *zmtp)
{
    struct span in = bytes_span(&zmtp->in);
    if (!zmtp_handshake_may_be_greeting(in))
        return ERR_BAD_MESSAGE;
    if (in.size < ZMTP_GREETING_SIZE)
        return ERR_NOT_FOUND;
    zmtp->parsed = zmtp->kept_from = ZMTP_GREETING_SIZE;
    return zmtp_handshake_begin(zmtp, in.data);
}

enum err zmtp_next(struct zmtp *zmtp, struct zmtp_message *message)
{
    struct frame frame;
    bool whole = false;
    if (zmtp->step == ZMTP_GREETING)
        TRY(receive_greeting(zmtp));
    while (!whole) {
        enum err err = parse_frame_head(zmtp, &frame);
        if (err == ERR_NOT_FOUND)
            truncate_frame(zmtp, &frame);
        TRY(err);
        TRY(receive_frame(zmtp, &frame, &whole));
        if (zmtp->count == 0)
            zmtp->kept_from = zmtp->parsed;
    }
    lend_message(zmtp, message);
    return ERR_NONE;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

static void drop_delivered(struct zmtp *zmtp)
{
    struct bytes *in = &zmtp->in;
    size_t delivered = zmtp->kept_from;
    if (delivered == 0)
        return;
    if (delivered < in->size)
        memmove(in->data, in->data + delivered, in->size - delivered);
    in->size -= delivered;
    zmtp->parsed -= delivered;
    zmtp->kept_from = 0;
    for (uint32_t i = 0; i < zmtp->count && i < ZMTP_FRAMES_MAX; i++)
        zmtp->frames[i].at -= delivered;
    if (in->size == 0 && in->capacity > BYTES_KEEP_CAPACITY)
        bytes_close(in);
}

/* Enough for the rest of the current frame, but never more than was received so far: a peer that
 * only announces a large frame gets no memory for it. */
uint8_t *zmtp_receive_buffer(struct zmtp *zmtp, size_t *capacity)
{
    struct frame frame = {0};
    size_t missing = 0;
    drop_delivered(zmtp);
    if (zmtp->step != ZMTP_GREETING && parse_frame_head(zmtp, &frame) == ERR_NOT_FOUND &&
        frame.size > 0)
        missing = frame.head + frame.size - (zmtp->in.size - zmtp->parsed);
    *capacity = missing < zmtp->in.size ? missing : zmtp->in.size;
    if (*capacity < READ_SIZE)
        *capacity = READ_SIZE;
    return bytes_reserve(&zmtp->in, *capacity);
}

void zmtp_received(struct zmtp *zmtp, size_t size)
{
    zmtp->in.size += size;
    assert(zmtp->in.size <= zmtp->in.capacity);
}

size_t zmtp_incomplete_size(const struct zmtp *zmtp)
{
    return zmtp->in.size - zmtp->kept_from;
}

void zmtp_decrypt_ahead(struct zmtp *zmtp)
{
    struct frame frame;
    if (!zmtp->secure || zmtp->step != ZMTP_READY ||
        parse_frame_head(zmtp, &frame) != ERR_NOT_FOUND || frame.size == 0)
        return;
    size_t begin = zmtp->parsed + frame.head;
    curve_unseal_ahead(&zmtp->curve, zmtp->in.data + begin, zmtp->in.size - begin);
}

void zmtp_free_buffers(struct zmtp *zmtp)
{
    if (zmtp_incomplete_size(zmtp) == 0) {
        drop_delivered(zmtp);
        bytes_close(&zmtp->in);
    }
    if (zmtp->out.size == 0)
        bytes_close(&zmtp->out);
}

struct span zmtp_waiting(const struct zmtp *zmtp)
{
    size_t left = zmtp->out.size - zmtp->sent;
    return left > 0 ? SPAN(zmtp->out.data + zmtp->sent, left) : SPAN("", 0);
}

void zmtp_sent(struct zmtp *zmtp, size_t size)
{
    zmtp->sent += zmtp->gaps.first != NULL ? zmtp_gaps_advance(zmtp, size) : size;
    assert(zmtp->sent <= zmtp->out.size && !zmtp->building);
    bytes_drop(&zmtp->out, &zmtp->sent);
}

/* ---- opening --------------------------------------------------------------------------------- */

void zmtp_open(struct zmtp *zmtp, const struct zmtp_options *options, struct zmtp_keys keys,
               void *owner)
{
    *zmtp = (struct zmtp){.options = options, .owner = owner, .secure = keys.own != NULL};
    assert(!zmtp->secure || options->listens == (keys.server == NULL));
    zmtp->in.soft = zmtp->out.soft = options->soft;
    if (zmtp->secure)
        curve_open(&zmtp->curve, keys.own, keys.server);
    zmtp_handshake_greet(zmtp);
}

void zmtp_close(struct zmtp *zmtp)
{
    curve_close(&zmtp->curve);
    zmtp_gaps_close(zmtp);
    bytes_close(&zmtp->in);
    bytes_close(&zmtp->out);
    *zmtp = (struct zmtp){0};
}
