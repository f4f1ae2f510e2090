/* release_body.h - PURE: encodes and decodes the body of a staged release, which is the list of its
 * changes. The body is stored in pieces called slices, each under its own key.
 *
 * Each change is encoded as its size in four bytes, followed by the body of a put with only that
 * change. This stream is split into slices of a fixed size, so a change can span slices. The
 * encoder and the decoder each hold at most one slice and one change in memory. */
#ifndef DELIVERY_FORMAT_RELEASE_BODY_H
#define DELIVERY_FORMAT_RELEASE_BODY_H

#include "delivery/format/release_plan.h"

enum { RELEASE_SLICE_BYTES = 512 << 10 };

/* A zeroed encoder is empty. */
struct release_encoder {
    struct bytes pending;
    size_t taken;       /* bytes of `pending` that have already been returned in slices */
    size_t private_end; /* offset in `pending` where the last private change ends */
    uint64_t slices;    /* number of slices returned so far */
    struct sha256_state sha256;
};

struct release_slice {
    uint64_t number; /* position of the slice in the body, counting from 0 */
    struct span data;
    bool is_private;
};

/* Adds a change. Call release_encoder_next afterwards until it returns false. */
void release_encoder_add(struct release_encoder *encoder, const struct change *change);

/* Returns the next full slice or, if `is_last` is set, also the final partial slice. The slice is
 * borrowed until the next call. */
bool release_encoder_next(struct release_encoder *encoder, bool is_last,
                          struct release_slice *slice);

/* Stores the number of slices and their SHA-256 in the plan. Call after the last slice. */
void release_encoder_end(struct release_encoder *encoder, struct release_plan *plan);
void release_encoder_close(struct release_encoder *encoder);

/* A zeroed decoder is empty. */
struct release_decoder {
    struct bytes pending;
    size_t taken;
    uint64_t slices; /* number of slices added so far, and thus the number of the next slice */
    bool is_corrupt;
    struct sha256_state sha256;
};

/* Adds the next slice. Call release_decoder_next afterwards until it returns false. */
void release_decoder_add(struct release_decoder *decoder, struct span slice);

/* Returns the next complete change, which is borrowed until the next slice is added. The caller
 * must not let any change take effect before release_decoder_end has accepted the body. */
bool release_decoder_next(struct release_decoder *decoder, struct change *change);

/* Returns true if the slices decoded completely, and their number and SHA-256 match the plan. */
bool release_decoder_end(struct release_decoder *decoder, const struct release_plan *plan);
void release_decoder_close(struct release_decoder *decoder);

#endif
