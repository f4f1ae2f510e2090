#include "protocol/zmtp/zmtp_gaps.h"

#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>

/* After a range is removed from the output buffer, the buffer is shrunk if its capacity exceeds
 * twice its size plus this many bytes. */
enum { SPARE_BYTES_MAX = 32 << 10 };

struct zmtp_gap {
    struct zmtp_gap *next;
    size_t own_bytes; /* the bytes of `out` to send between the previous gap and this gap */
    struct zmtp_gap_source source;
    struct curve_position position; /* the cipher position of the gap's first byte */
};

/* Moves an oversized buffer to a smaller allocation. The old allocation is freed as a whole, so
 * that the next large frame can reuse it. */
static void shrink(struct bytes *out)
{
    struct bytes smaller = {0};
    if (out->capacity <= 2 * out->size + SPARE_BYTES_MAX)
        return;
    bytes_append_span(&smaller, bytes_span(out));
    bytes_close(out);
    *out = smaller;
}

static void remove_first(struct zmtp_gaps *gaps)
{
    struct zmtp_gap *gap = gaps->first;
    gaps->first = gap->next;
    payload_release(gap->source.payload);
    bytes_free(gap);
}

void zmtp_gaps_cut(struct zmtp *zmtp, struct zmtp_gap_source source, size_t following)
{
    struct zmtp_gaps *gaps = &zmtp->gaps;
    struct bytes *out = &zmtp->out;
    size_t body_at = zmtp->frame_begin + ZMTP_LONG_HEAD + (zmtp->secure ? CURVE_BEFORE : 0);
    assert(!out->soft && source.size > 0 && source.at + source.size <= source.payload->size);
    assert(body_at + source.size + following <= out->size);
    size_t at = out->size - following - source.size;
    struct zmtp_gap *gap = bytes_zeroed(1, sizeof *gap);
    *gap = (struct zmtp_gap){.own_bytes = at - zmtp->sent - gaps->own_bytes,
                             .source = source,
                             .position = {zmtp->curve.sent, at - body_at}};
    source.payload->references++;
    *(gaps->first != NULL ? &gaps->last->next : &gaps->first) = gap;
    gaps->last = gap;
    gaps->own_bytes += gap->own_bytes;
    gaps->bytes += source.size;
    memmove(out->data + at, out->data + at + source.size, following);
    out->size -= source.size;
    shrink(out);
}

struct span zmtp_gaps_fill(const struct zmtp *zmtp, uint8_t *buffer, size_t capacity)
{
    size_t used = 0, own_at = zmtp->sent;
    for (const struct zmtp_gap *gap = zmtp->gaps.first; used < capacity; gap = gap->next) {
        size_t size =
            min_u64(gap != NULL ? gap->own_bytes : zmtp->out.size - own_at, capacity - used);
        if (size > 0)
            memcpy(buffer + used, zmtp->out.data + own_at, size);
        own_at += size;
        used += size;
        if (gap == NULL)
            break;
        size = min_u64(gap->source.size, capacity - used);
        memcpy(buffer + used, gap->source.payload->data + gap->source.at, size);
        if (zmtp->secure)
            curve_seal_again(&zmtp->curve, gap->position, buffer + used, size);
        used += size;
    }
    return SPAN(buffer, used);
}

size_t zmtp_gaps_advance(struct zmtp *zmtp, size_t size)
{
    struct zmtp_gaps *gaps = &zmtp->gaps;
    size_t own_total = 0;
    for (struct zmtp_gap *gap; size > 0 && (gap = gaps->first) != NULL;) {
        size_t own = min_u64(size, gap->own_bytes), shared = min_u64(size - own, gap->source.size);
        gap->own_bytes -= own;
        gaps->own_bytes -= own;
        gap->source.at += shared;
        gap->position.offset += shared;
        gap->source.size -= shared;
        gaps->bytes -= shared;
        own_total += own;
        size -= own + shared;
        if (gap->source.size == 0)
            remove_first(gaps);
    }
    return own_total + size;
}

void zmtp_gaps_close(struct zmtp *zmtp)
{
    while (zmtp->gaps.first != NULL)
        remove_first(&zmtp->gaps);
    zmtp->gaps = (struct zmtp_gaps){0};
}
