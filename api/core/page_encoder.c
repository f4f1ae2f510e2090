#include "api/core/page_encoder.h"

#include <assert.h>
#include <zlib.h>
#include <zstd.h>

/* Other clients wait while a page is compressed, so fast compression levels are used. */
enum { ZSTD_LEVEL = 3, DEFLATE_LEVEL = 2 };

/* A page that has been sent POPULAR_USES times is worth recompressing at a higher level, which
 * costs three times as much CPU time. `popular_tuning` also makes zstd's back-references long, and
 * keeps them near enough to be in the processor's cache, because clients decompress such output
 * faster. */
enum { POPULAR_USES = 32, POPULAR_BYTES_MAX = 2 << 20 };

/* Compression parameters. If `match_min` or `window_log` is 0, zstd uses its default for
 * `level`. */
struct zstd_tuning {
    int level, match_min, window_log;
};

static const struct zstd_tuning first_tuning = {.level = ZSTD_LEVEL};
static const struct zstd_tuning popular_tuning = {.level = 7, .match_min = 6, .window_log = 17};

static const char *const encoding_names[] = {[PAGE_ENCODING_ZSTD] = "zstd",
                                             [PAGE_ENCODING_DEFLATE] = "deflate"};

/* compress_zstd and compress_deflate return the size of the output, or 0 if it does not fit. */
static size_t compress_zstd(struct page_encoder *encoder, struct zstd_tuning tuning,
                            struct span input, uint8_t *output, size_t capacity)
{
    if (encoder->zstd == NULL)
        encoder->zstd = ZSTD_createCCtx();
    if (encoder->zstd == NULL)
        return 0;
    /* Reset the context, because the previous compression may have stopped on a full buffer. */
    ZSTD_CCtx_reset(encoder->zstd, ZSTD_reset_session_only);
    ZSTD_CCtx_setParameter(encoder->zstd, ZSTD_c_compressionLevel, tuning.level);
    ZSTD_CCtx_setParameter(encoder->zstd, ZSTD_c_minMatch, tuning.match_min);
    ZSTD_CCtx_setParameter(encoder->zstd, ZSTD_c_windowLog, tuning.window_log);
    size_t size = ZSTD_compress2(encoder->zstd, output, capacity, input.data, input.size);
    return ZSTD_isError(size) ? 0 : size;
}

static size_t compress_deflate(struct span input, uint8_t *output, size_t capacity)
{
    uLongf size = capacity;
    return compress2(output, &size, input.data, input.size, DEFLATE_LEVEL) == Z_OK ? size : 0;
}

/* Returns the compressed input, or NULL if compression saves less than a tenth. zstd gives up on
 * random bytes about fifty times as fast as deflate, so zstd always runs first, and deflate is
 * tried only if zstd could compress the input. */
static struct blob *compress_input(struct page_encoder *encoder, enum page_encoding encoding,
                                   struct zstd_tuning tuning, struct span input)
{
    SCOPED(bytes) scratch = {0};
    size_t capacity = input.size - input.size / 10;
    uint8_t *output = bytes_reserve(&scratch, capacity);
    size_t size = compress_zstd(encoder, tuning, input, output, capacity);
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

/* Returns true if the result was computed from `input`. Blobs are immutable, so the bytes need not
 * be compared if address and size match. */
static bool has_input(const struct encoded_page *result, struct span input)
{
    struct span own = blob_span(result->input);
    return (own.data == input.data && own.size == input.size) || span_equal(own, input);
}

static struct encoded_page take_or_compress(struct page_encoder *encoder,
                                            enum page_encoding encoding, struct span input)
{
    for (uint32_t i = encoder->count; i-- > 0;) {
        const struct encoded_page *result = &encoder->results[i];
        if (result->encoding == encoding && has_input(result, input))
            return take_result(encoder, i);
    }
    return (struct encoded_page){.encoding = encoding,
                                 .output = compress_input(encoder, encoding, first_tuning, input)};
}

static void keep_input(struct encoded_page *result, struct blob *lender, struct span input)
{
    struct blob *former = result->input;
    if (lender == NULL && former != NULL)
        return;
    assert(lender == NULL || (lender->data == input.data && lender->size == input.size));
    result->input = lender != NULL ? blob_acquire(lender) : blob_copy(input);
    blob_release(former);
}

/* Recompresses a popular page at a higher level. The first output is kept if it is smaller, which
 * happens when the repetitions in the input are far apart. */
static void compress_again(struct page_encoder *encoder, struct encoded_page *result)
{
    struct blob *output =
        compress_input(encoder, result->encoding, popular_tuning, blob_span(result->input));
    bool is_smaller = output != NULL && output->size < result->output->size;
    blob_release(is_smaller ? result->output : output);
    if (is_smaller)
        result->output = output;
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
                        struct blob *lender, struct message_watch_page *page)
{
    if (encoding == PAGE_ENCODING_NONE || page->changes.size < PAGE_ENCODER_INPUT_MIN)
        return;
    struct encoded_page result = take_or_compress(encoder, encoding, page->changes);
    keep_input(&result, lender, page->changes);
    if (++result.uses == POPULAR_USES && encoding == PAGE_ENCODING_ZSTD && result.output != NULL &&
        page->changes.size <= POPULAR_BYTES_MAX)
        compress_again(encoder, &result);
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
