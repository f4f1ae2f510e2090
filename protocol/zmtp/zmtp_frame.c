/* zmtp_frame.c - writes frames in place. */
#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>

static struct bytes *begin_frame(struct zmtp *zmtp, size_t head_space)
{
    zmtp->frame_begin = zmtp->out.size;
    if (!zmtp->building)
        zmtp->message_begin = zmtp->frame_begin;
    if (bytes_reserve(&zmtp->out, head_space) != NULL)
        zmtp->out.size += head_space;
    return &zmtp->out;
}

/* Fills in the frame header. ZMTP allows the long header for a frame of any size, so the space for
 * the header can be reserved before the size is known. */
static void fill_head(struct zmtp *zmtp, uint8_t flags)
{
    uint8_t *at = zmtp->out.data + zmtp->frame_begin;
    uint64_t size = zmtp->out.size - zmtp->frame_begin - ZMTP_LONG_HEAD;
    at[0] = flags | ZMTP_LONG;
    save_u64(at + 1, __builtin_bswap64(size));
}

/* If an allocation has failed, removes the whole unfinished message and returns ERR_NOMEM. */
static enum err check_built(struct zmtp *zmtp)
{
    if (!zmtp->out.failed)
        return ERR_NONE;
    zmtp->out.size = zmtp->message_begin;
    zmtp->out.failed = zmtp->building = false;
    return ERR_NOMEM;
}

static size_t head_size(const struct zmtp *zmtp)
{
    return zmtp->secure ? ZMTP_LONG_HEAD + CURVE_BEFORE : ZMTP_LONG_HEAD;
}

static enum err end_frame(struct zmtp *zmtp, uint8_t flags, uint8_t sealed_flags)
{
    TRY(check_built(zmtp));
    size_t head = head_size(zmtp), size = zmtp->out.size - zmtp->frame_begin - head;
    if (zmtp->secure)
        curve_seal(&zmtp->curve, zmtp->out.data + zmtp->frame_begin + head, size, sealed_flags);
    fill_head(zmtp, zmtp->secure ? 0 : flags);
    zmtp->building = flags & ZMTP_MORE;
    return ERR_NONE;
}

struct bytes *zmtp_frame_begin(struct zmtp *zmtp)
{
    assert(zmtp->step == ZMTP_READY);
    return begin_frame(zmtp, head_size(zmtp));
}

enum err zmtp_frame_end(struct zmtp *zmtp, bool more)
{
    return end_frame(zmtp, more ? ZMTP_MORE : 0, more ? ZMTP_MORE : 0);
}

enum err zmtp_frame_append(struct zmtp *zmtp, struct span body, bool more)
{
    bytes_append_span(zmtp_frame_begin(zmtp), body);
    return zmtp_frame_end(zmtp, more);
}

struct bytes *zmtp_command_begin(struct zmtp *zmtp)
{
    return begin_frame(zmtp, ZMTP_LONG_HEAD);
}

enum err zmtp_command_end(struct zmtp *zmtp)
{
    TRY(check_built(zmtp));
    fill_head(zmtp, ZMTP_COMMAND);
    return ERR_NONE;
}

void zmtp_command_drop(struct zmtp *zmtp)
{
    zmtp->out.size = zmtp->frame_begin;
    zmtp->out.failed = false;
}

void zmtp_command_append(struct zmtp *zmtp, const char *name, struct span body)
{
    struct bytes *out = zmtp_frame_begin(zmtp);
    uint8_t size = (uint8_t)strlen(name);
    bytes_append(out, &size, 1);
    bytes_append(out, name, size);
    bytes_append_span(out, body);
    enum err err = end_frame(zmtp, ZMTP_COMMAND, ZMTP_SEALED_COMMAND);
    (void)err;
}

void zmtp_ping(struct zmtp *zmtp)
{
    static const uint8_t no_time_to_live[2];
    zmtp_command_append(zmtp, "PING", SPAN(no_time_to_live, sizeof no_time_to_live));
}

void zmtp_ping_stamped(struct zmtp *zmtp, uint32_t stamp)
{
    /* The body of the PING is a TTL of 0, followed by the stamp in ZMTP's ping-context field. */
    uint8_t body[2 + sizeof stamp] = {0};
    save_u32(body + 2, stamp);
    zmtp_command_append(zmtp, "PING", SPAN(body, sizeof body));
}
