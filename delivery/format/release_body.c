#include "delivery/format/release_body.h"

#include "protocol/log/private_mark.h"

enum { SIZE_BYTES = sizeof(uint32_t), RECORD_BYTES_MAX = CHANGE_IMPORT_BYTES_MAX };

static void drop_taken(struct bytes *pending, size_t *taken)
{
    if (*taken == 0)
        return;
    memmove(pending->data, pending->data + *taken, pending->size - *taken);
    pending->size -= *taken;
    *taken = 0;
}

void release_encoder_add(struct release_encoder *encoder, const struct change *change)
{
    struct bytes *pending = &encoder->pending;
    encoder->private_end = sub_or_zero(encoder->private_end, encoder->taken);
    drop_taken(pending, &encoder->taken);
    size_t start = pending->size;
    bytes_append(pending, &(uint32_t){0}, SIZE_BYTES);
    change_body_begin(pending, 1);
    change_body_add(pending, change);
    save_u32(pending->data + start, (uint32_t)(pending->size - start - SIZE_BYTES));
    if (private_mark_is_in(change->headers))
        encoder->private_end = pending->size;
}

bool release_encoder_next(struct release_encoder *encoder, bool is_last,
                          struct release_slice *slice)
{
    size_t size = min_u64(encoder->pending.size - encoder->taken, RELEASE_SLICE_BYTES);
    if (size == 0 || (size < RELEASE_SLICE_BYTES && !is_last))
        return false;
    if (encoder->slices == 0)
        sha256_begin(&encoder->sha256);
    *slice = (struct release_slice){.number = encoder->slices++,
                                    .data = SPAN(encoder->pending.data + encoder->taken, size),
                                    .is_private = encoder->private_end > encoder->taken};
    sha256_add(&encoder->sha256, slice->data);
    encoder->taken += size;
    return true;
}

void release_encoder_end(struct release_encoder *encoder, struct release_plan *plan)
{
    if (encoder->slices == 0)
        sha256_begin(&encoder->sha256);
    sha256_end(&encoder->sha256, plan->sha256);
    plan->slices = encoder->slices;
}

void release_encoder_close(struct release_encoder *encoder)
{
    bytes_close(&encoder->pending);
    *encoder = (struct release_encoder){0};
}

void release_decoder_add(struct release_decoder *decoder, struct span slice)
{
    if (decoder->slices++ == 0)
        sha256_begin(&decoder->sha256);
    if (decoder->is_corrupt)
        return;
    drop_taken(&decoder->pending, &decoder->taken);
    bytes_append_span(&decoder->pending, slice);
    sha256_add(&decoder->sha256, slice);
}

/* Decodes one change with generous size limits; the cluster applies its own limits when the release
 * is promoted and the change is written. */
static bool decode_record(struct span record, struct change *change)
{
    struct change_limits limits = change_limits_default;
    uint32_t count;
    limits.change_bytes_max = limits.body_bytes_max = RECORD_BYTES_MAX;
    limits.feature_level = CHANGE_LEVEL_KEYS;
    return change_body_read(record, CHANGE_PUT, &limits, &count, change) == ERR_NONE &&
           count == 1 && change->has_key;
}

bool release_decoder_next(struct release_decoder *decoder, struct change *change)
{
    size_t available = decoder->pending.size - decoder->taken;
    if (decoder->is_corrupt || available < SIZE_BYTES)
        return false;
    const uint8_t *start = decoder->pending.data + decoder->taken;
    uint32_t size = load_u32(start);
    decoder->is_corrupt = size > RECORD_BYTES_MAX;
    if (decoder->is_corrupt || size > available - SIZE_BYTES)
        return false;
    decoder->taken += SIZE_BYTES + size;
    decoder->is_corrupt = !decode_record(SPAN(start + SIZE_BYTES, size), change);
    return !decoder->is_corrupt;
}

bool release_decoder_end(struct release_decoder *decoder, const struct release_plan *plan)
{
    uint8_t sha256[HASH_SIZE];
    if (decoder->slices == 0)
        sha256_begin(&decoder->sha256);
    sha256_end(&decoder->sha256, sha256);
    return !decoder->is_corrupt && decoder->taken == decoder->pending.size &&
           decoder->slices == plan->slices && memcmp(sha256, plan->sha256, HASH_SIZE) == 0;
}

void release_decoder_close(struct release_decoder *decoder)
{
    bytes_close(&decoder->pending);
    *decoder = (struct release_decoder){0};
}
