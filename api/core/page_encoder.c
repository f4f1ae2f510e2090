#include "api/core/page_encoder.h"

#include <zlib.h>
#include <zstd.h>

/* Other clients wait while a page is compressed, so these are among the fastest levels. */
enum { ZSTD_LEVEL = 3, DEFLATE_LEVEL = 2 };

/* A page that is sent this often is worth compressing again, at three times the cost. */
enum { POPULAR_USES = 32, POPULAR_ZSTD_LEVEL = 7, POPULAR_BYTES_MAX = 2 << 20 };

static const char *const encoding_names[] = {
    [PAGE_ENCODING_ZSTD] = "zstd", [PAGE_ENCODING_DEFLATE] = "deflate"};

/* These two return 0 if the output does not fit. */
static size_t compress_zstd(struct page_encoder *encoder, int level, struct span input,
                            uint8_t *output, size_t capacity)
{
    if (encoder->zstd == NULL)
        encoder->zstd = ZSTD_createCCtx();
    if (encoder->zstd == NULL)
        return 0;
    size_t size = ZSTD_compressCCtx(encoder->zstd, output, capacity, input.data, input.size, level);
    return ZSTD_isError(size) ? 0 : size;
}

static size_t compress_deflate(struct span input, uint8_t *output, size_t capacity)
{
    uLongf size = capacity;
    return compress2(output, &size, input.data, input.size, DEFLATE_LEVEL) == Z_OK ? size : 0;
}

/* Returns NULL unless a tenth is saved. zstd gives up on random bytes about fifty times as fast as
 * deflate, so it also decides whether deflate is tried. */
static struct blob *compress_input(struct page_encoder *encoder, enum page_encoding encoding,
                                   int zstd_level, struct span input)
{
    SCOPED(bytes) scratch = {0};
    size_t capacity = input.size - input.size / 10;
    uint8_t *output = bytes_reserve(&scratch, capacity);
    size_t size = compress_zstd(encoder, zstd_level, input, output, capacity);
    if (size > 0 && encoding == PAGE_ENCODING_DEFLATE)
        size = compress_deflate(input, output, capacity);
    encoder->compressed++;
    return size > 0 ? blob_copy(SPAN(output, size)) : NULL;
}

static struct encoded_page take_result(struct page_encoder *encoder, uint32_t index)
{
    struct encoded_page *at = &encoder->results[index], result = *at;
    encoder->count--;
    encoder->bytes -= result.input->size;
    memmove(at, at + 1, (encoder->count - index) * sizeof *at);
    return result;
}

static void drop_oldest(struct page_encoder *encoder)
{
    struct encoded_page result = take_result(encoder, 0);
    blob_release(result.input);
    blob_release(result.output);
}

static void add_result(struct page_encoder *encoder, struct encoded_page result)
{
    while (encoder->count == PAGE_ENCODER_RESULTS_MAX ||
           (encoder->count > 0 && encoder->bytes + result.input->size > PAGE_ENCODER_BYTES_MAX))
        drop_oldest(encoder);
    encoder->results[encoder->count++] = result;
    encoder->bytes += result.input->size;
}

static struct encoded_page take_or_compress(struct page_encoder *encoder,
                                            enum page_encoding encoding, struct span input)
{
    for (uint32_t i = encoder->count; i-- > 0;) {
        const struct encoded_page *result = &encoder->results[i];
        if (result->encoding == encoding && span_equal(blob_span(result->input), input))
            return take_result(encoder, i);
    }
    return (struct encoded_page){.encoding = encoding,
                                 .input = blob_copy(input),
                                 .output = compress_input(encoder, encoding, ZSTD_LEVEL, input)};
}

void page_encoder_close(struct page_encoder *encoder)
{
    while (encoder->count > 0)
        drop_oldest(encoder);
    ZSTD_freeCCtx(encoder->zstd);
    encoder->zstd = NULL;
}

enum page_encoding page_encoding_choose(const struct texts *names)
{
    for (uint32_t i = 0; i < names->count; i++)
        for (uint32_t known = PAGE_ENCODING_ZSTD; known < COUNT_OF(encoding_names); known++)
            if (span_is(names->at[i], encoding_names[known]))
                return (enum page_encoding)known;
    return PAGE_ENCODING_NONE;
}

void page_encoder_apply(struct page_encoder *encoder, enum page_encoding encoding, uint64_t now_ms,
                        struct message_watch_page *page)
{
    if (encoding == PAGE_ENCODING_NONE || page->changes.size < PAGE_ENCODER_INPUT_MIN)
        return;
    struct encoded_page result = take_or_compress(encoder, encoding, page->changes);
    if (++result.uses == POPULAR_USES && encoding == PAGE_ENCODING_ZSTD && result.output != NULL &&
        page->changes.size <= POPULAR_BYTES_MAX) {
        blob_release(result.output);
        result.output = compress_input(encoder, encoding, POPULAR_ZSTD_LEVEL, page->changes);
    }
    result.used_ms = now_ms;
    add_result(encoder, result);
    if (result.output == NULL)
        return;
    page->encoding = SPAN_TEXT(encoding_names[encoding]);
    page->encoded = blob_span(result.output);
    page->decoded_size = page->changes.size;
    page->changes = (struct span){0};
}

void page_encoder_expire(struct page_encoder *encoder, uint64_t now_ms)
{
    while (encoder->count > 0 && encoder->results[0].used_ms + PAGE_ENCODER_KEEP_MS <= now_ms)
        drop_oldest(encoder);
    if (encoder->count == 0)
        page_encoder_close(encoder);
}
