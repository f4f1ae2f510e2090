/* page_encoder_test.c - what the node compresses, the client reads; and the client checks sizes. */
#include "api/core/page_encoder.h"
#include "client/c/watch/page_decoder.h"
#include "common/clock.h"
#include "tests/kit/test.h"

static struct page_encoder encoder;
static uint8_t input[MiB(7)];

static struct message_watch_page encode(enum page_encoding encoding, size_t size)
{
    struct message_watch_page page = {.changes = SPAN(input, size)};
    page_encoder_apply(&encoder, encoding, 0, NULL, &page);
    return page;
}

static enum err decode(const struct message_watch_page *page, size_t size)
{
    SCOPED(bytes) buffer = {.soft = true};
    struct span changes;
    TRY(page_decoder_read(page, &buffer, &changes));
    CHECK(span_equal(changes, SPAN(input, size)));
    CHECK(page->encoding.size == 0 || buffer.size == size); /* so a page can take the buffer */
    return ERR_NONE;
}

TEST(a_result_is_reused_only_for_the_same_bytes_and_encoding)
{
    uint64_t before = encoder.compressed;
    for (uint32_t turn = 0; turn < 100; turn++) {
        input[KiB(50)] = turn % 2;
        struct message_watch_page page = encode(PAGE_ENCODING_ZSTD, KiB(100));
        CHECK(page.changes.size == 0 && decode(&page, KiB(100)) == ERR_NONE);
    }
    CHECK(span_is(encode(PAGE_ENCODING_DEFLATE, KiB(100)).encoding, "deflate"));
    CHECK(encoder.compressed == before + 5); /* the first two again, when they became popular */
    page_encoder_expire(&encoder, PAGE_ENCODER_KEEP_MS);
    CHECK(encoder.count == 0 && encoder.bytes == 0);
}

TEST(a_blob_is_held_instead_of_copied)
{
    struct blob *first = blob_copy(SPAN(input, KiB(100))), *second = blob_copy(blob_span(first));
    struct blob *lenders[] = {first, first, second};
    uint64_t before = encoder.compressed;
    for (size_t i = 0; i < COUNT_OF(lenders); i++) {
        struct message_watch_page page = {.changes = blob_span(lenders[i])};
        page_encoder_apply(&encoder, PAGE_ENCODING_ZSTD, 0, lenders[i], &page);
        CHECK(decode(&page, KiB(100)) == ERR_NONE && lenders[i]->references == 2);
    }
    CHECK(encoder.compressed == before + 1 && first->references == 1);
    page_encoder_close(&encoder);
    CHECK(second->references == 1);
    blob_release(first);
    blob_release(second);
}

TEST(a_popular_page_never_becomes_larger)
{
    random_fill(input, KiB(200));
    memcpy(input + KiB(200), input, KiB(200));
    size_t first = encode(PAGE_ENCODING_ZSTD, KiB(400)).encoded.size;
    for (uint32_t turn = 0; turn < 40; turn++) {
        struct message_watch_page page = encode(PAGE_ENCODING_ZSTD, KiB(400));
        CHECK(page.encoded.size > 0 && page.encoded.size <= first);
    }
    memset(input, 0, KiB(400));
    page_encoder_close(&encoder);
}

TEST(the_results_are_bounded)
{
    for (size_t size = KiB(8); size < KiB(8) + 100; size++)
        CHECK(encode(PAGE_ENCODING_ZSTD, size).decoded_size == size);
    for (size_t size = MiB(4); size < MiB(4) + 5; size++)
        CHECK(encode(PAGE_ENCODING_ZSTD, size).decoded_size == size &&
              encoder.bytes <= PAGE_ENCODER_BYTES_MAX);
    page_encoder_close(&encoder);
}

TEST(the_client_rejects_a_page_that_is_too_large_or_misstates_its_size)
{
    struct message_watch_page page = encode(PAGE_ENCODING_ZSTD, sizeof input);
    CHECK(page.encoded.size < KiB(4) && decode(&page, 0) == ERR_BAD_MESSAGE);
    page.decoded_size = KiB(8);
    CHECK(decode(&page, 0) == ERR_BAD_MESSAGE);
    page = encode(PAGE_ENCODING_ZSTD, KiB(8));
    page.decoded_size++;
    CHECK(decode(&page, 0) == ERR_BAD_MESSAGE);
    page = encode(PAGE_ENCODING_DEFLATE, KiB(8));
    CHECK(decode(&page, 0) == ERR_BAD_MESSAGE);
    page_encoder_close(&encoder);
}

TEST(small_and_random_pages_are_sent_as_they_are)
{
    CHECK(encode(PAGE_ENCODING_ZSTD, PAGE_ENCODER_INPUT_MIN - 1).encoding.size == 0);
    CHECK(encode(PAGE_ENCODING_NONE, KiB(64)).encoding.size == 0);
    random_fill(input, KiB(64));
    struct message_watch_page page = encode(PAGE_ENCODING_DEFLATE, KiB(64));
    CHECK(page.encoding.size == 0 && decode(&page, KiB(64)) == ERR_NONE);
    memset(input, 0, KiB(64));
    page_encoder_close(&encoder);
}

TEST(the_first_known_encoding_is_chosen)
{
    struct texts names = {.at = {SPAN_TEXT("br"), SPAN_TEXT("deflate"), SPAN_TEXT("zstd")},
                          .count = 3};
    CHECK(page_encoding_choose(&names) == PAGE_ENCODING_DEFLATE);
    names.count = 1;
    CHECK(page_encoding_choose(&names) == PAGE_ENCODING_NONE);
}

TEST_MAIN()
