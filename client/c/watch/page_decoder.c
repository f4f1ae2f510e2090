#include "client/c/watch/page_decoder.h"

#include "client/c/checkpoint/shared_library.h"

#include <pthread.h>
#include <stddef.h>
#include <zstd.h>

#define ENCODING "zstd"

static struct zstd_functions {
    __typeof__(ZSTD_decompress) *decompress;
} zstd;

static void load_zstd(void)
{
    static const struct shared_function functions[] = {
        {"ZSTD_decompress", offsetof(struct zstd_functions, decompress), LINKED(ZSTD_decompress)}};
    if (shared_library_load("libzstd.so.1", functions, COUNT_OF(functions), &zstd) != ERR_NONE)
        zstd.decompress = NULL;
}

static bool has_zstd(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    return pthread_once(&once, load_zstd) == 0 && zstd.decompress != NULL;
}

void page_decoder_offer(struct message_watch_keys *request)
{
    if (!has_zstd())
        return;
    request->encodings.at[0] = SPAN_TEXT(ENCODING);
    request->encodings.count = 1;
    request->decoded_max = PAGE_DECODED_MAX;
}

enum err page_decoder_read(const struct message_watch_page *reply, struct bytes *buffer,
                           struct span *changes)
{
    size_t size = reply->decoded_size;
    *changes = reply->changes;
    if (reply->encoding.size == 0)
        return ERR_NONE;
    if (!span_is(reply->encoding, ENCODING) || !has_zstd() || size == 0 ||
        reply->decoded_size > PAGE_DECODED_MAX)
        return ERR_BAD_MESSAGE;
    uint8_t *output = bytes_reserve(buffer, size);
    if (output == NULL)
        return ERR_NOMEM;
    /* This also catches errors, because a zstd error code never equals a valid size. */
    if (zstd.decompress(output, size, reply->encoded.data, reply->encoded.size) != size)
        return ERR_BAD_MESSAGE;
    buffer->size += size;
    *changes = SPAN(output, size);
    return ERR_NONE;
}
