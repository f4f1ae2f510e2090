/* release_body_test.c - changes survive being cut into slices, and damage is noticed. */
#include "delivery/format/release_body.h"
#include "protocol/log/private_mark.h"
#include "protocol/wire.h"
#include "tests/kit/test.h"

enum { CHANGES = 4, DATA_BYTES = 400000, PRIVATE_CHANGE = 1 };

/* Returns a bit for each private slice. */
static unsigned encode(struct bytes *body, struct release_plan *plan)
{
    static uint8_t data[DATA_BYTES];
    SCOPED(release_encoder) encoder = {0};
    SCOPED(bytes) mark = {0};
    struct release_slice slice;
    unsigned private_slices = 0;
    wire_pack_map(&mark, 1);
    wire_pack_text(&mark, SPAN_TEXT(PRIVATE_HEADER));
    wire_pack_text(&mark, SPAN_TEXT(PRIVATE_VALUE));
    for (int i = 0; i < CHANGES; i++) {
        memset(data, i, sizeof data);
        const struct change change = {.has_key = true,
                                      .key = SPAN_TEXT("web/a"),
                                      .headers =
                                          SPAN(mark.data, i == PRIVATE_CHANGE ? mark.size : 0),
                                      .data = SPAN(data, sizeof data)};
        release_encoder_add(&encoder, &change);
        while (release_encoder_next(&encoder, i == CHANGES - 1, &slice)) {
            bytes_append_span(body, slice.data);
            private_slices |= (unsigned)slice.is_private << slice.number;
        }
    }
    release_encoder_end(&encoder, plan);
    return private_slices;
}

static bool decodes(struct span body, const struct release_plan *plan)
{
    SCOPED(release_decoder) decoder = {0};
    struct change change;
    int count = 0;
    for (size_t at = 0; at < body.size; at += RELEASE_SLICE_BYTES) {
        release_decoder_add(&decoder,
                            SPAN(body.data + at, min_u64(body.size - at, RELEASE_SLICE_BYTES)));
        while (release_decoder_next(&decoder, &change))
            CHECK(change.data.size == DATA_BYTES && change.data.data[0] == count++);
    }
    bool is_complete = release_decoder_end(&decoder, plan);
    CHECK(!is_complete || count == CHANGES);
    return is_complete;
}

TEST(exactly_the_slices_with_a_part_of_a_private_change_are_private)
{
    SCOPED(bytes) body = {0};
    struct release_plan plan = {0};
    CHECK(encode(&body, &plan) == 3);
    CHECK(plan.slices == 4);
}

TEST(only_the_whole_and_unchanged_body_is_accepted)
{
    SCOPED(bytes) body = {0};
    struct release_plan plan = {0};
    encode(&body, &plan);
    CHECK(decodes(bytes_span(&body), &plan));
    CHECK(!decodes(SPAN(body.data, 0), &plan));
    CHECK(!decodes(SPAN(body.data, body.size - 1), &plan));
    body.data[body.size / 3] ^= 1;
    CHECK(!decodes(bytes_span(&body), &plan));
    save_u32(body.data, UINT32_MAX);
    CHECK(!decodes(bytes_span(&body), &plan));
}

TEST_MAIN()
