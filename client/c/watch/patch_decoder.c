#include "client/c/watch/patch_decoder.h"

#include "client/c/checkpoint/shared_library.h"
#include "client/c/handle/client.h"
#include "client/c/watch/page_decoder.h"
#include "protocol/log/value_patch.h"

#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <zstd.h>

/* The offset of the descriptor byte in a zstd frame header, and its checksum flag; see RFC 8878,
 * section 3.1.1.1.1. */
enum { DESCRIPTOR_AT = 4, HAS_CHECKSUM = 1 << 2 };

static struct patch_functions {
    __typeof__(ZSTD_createDCtx) *create;
    __typeof__(ZSTD_freeDCtx) *free;
    __typeof__(ZSTD_DCtx_refPrefix) *set_prefix;
    __typeof__(ZSTD_decompressDCtx) *decompress;
} zstd;

#define FUNCTION(member, name) {#name, offsetof(struct patch_functions, member), LINKED(name)}

static void load_zstd(void)
{
    static const struct shared_function functions[] = {
        FUNCTION(create, ZSTD_createDCtx), FUNCTION(free, ZSTD_freeDCtx),
        FUNCTION(set_prefix, ZSTD_DCtx_refPrefix), FUNCTION(decompress, ZSTD_decompressDCtx)};
    if (shared_library_load("libzstd.so.1", functions, COUNT_OF(functions), &zstd) != ERR_NONE)
        zstd.create = NULL;
}

static bool has_zstd(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    return pthread_once(&once, load_zstd) == 0 && zstd.create != NULL;
}

struct patch_decoder {
    struct ca_page *page;
    watch_value_of *value_of;
    void *owner;
    ZSTD_DCtx *context;
    uint8_t *next_value;
};

static void patch_decoder_close(struct patch_decoder *decoder)
{
    if (decoder->context != NULL)
        zstd.free(decoder->context);
}

static bool is_patch(const struct ca_row *row)
{
    return row->data_size != row->data.size;
}

static int compare_id(const void *id, const void *row)
{
    uint64_t wanted = *(const uint64_t *)id, found = ((const struct ca_row *)row)->id;
    return (wanted > found) - (wanted < found);
}

/* Returns the value of change `id`, to which the patch in row `slot` applies, or no bytes if that
 * value is missing. A page with patches is sorted by id, which allows a binary search. */
static struct ca_bytes find_base(const struct patch_decoder *decoder, uint32_t slot, uint64_t id)
{
    const struct ca_row *rows = ca_page_row(decoder->page, 0);
    const struct ca_row *earlier = bsearch(&id, rows, slot, sizeof *rows, compare_id);
    uint64_t own_id = 0;
    if (earlier != NULL)
        return earlier->data;
    struct ca_bytes value = decoder->value_of(decoder->owner, rows[slot].key, &own_id);
    return own_id == id ? value : (struct ca_bytes){0};
}

static bool decode_row(struct patch_decoder *decoder, uint32_t slot)
{
    const struct ca_row *row = ca_page_row(decoder->page, slot);
    const uint8_t *patch = row->data.data;
    if (decoder->context == NULL || row->data.size <= VALUE_PATCH_FRAME_AT + DESCRIPTOR_AT)
        return false;
    const uint8_t *frame = patch + VALUE_PATCH_FRAME_AT;
    struct ca_bytes base = find_base(decoder, slot, load_u64(patch));
    if (base.size == 0 || load_u32(frame) != ZSTD_MAGICNUMBER ||
        (frame[DESCRIPTOR_AT] & HAS_CHECKSUM) == 0 ||
        zstd.set_prefix(decoder->context, base.data, base.size) != 0 ||
        zstd.decompress(decoder->context, decoder->next_value, row->data_size, frame,
                        row->data.size - VALUE_PATCH_FRAME_AT) != row->data_size)
        return false;
    page_set_value(decoder->page, slot, SPAN(decoder->next_value, row->data_size));
    decoder->next_value += row->data_size;
    return true;
}

/* Returns the total decoded size of the patched values. Each size is capped at PAGE_DECODED_MAX +
 * 1, so that the sum cannot overflow. */
static uint64_t size_of_values(const struct ca_page *page)
{
    uint64_t size = 0;
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        if (is_patch(ca_page_row(page, i)))
            size += min_u64(ca_page_row(page, i)->data_size, PAGE_DECODED_MAX + 1);
    return size;
}

void patch_decoder_offer(struct message_watch_keys *request)
{
    if (has_zstd())
        request->encodings.at[request->encodings.count++] = SPAN_TEXT(VALUE_PATCH_ENCODING);
}

bool patch_decoder_is_needed(const struct ca_page *page)
{
    return size_of_values(page) > 0;
}

const struct ca_row *patch_decoder_apply(struct ca_page *page, watch_value_of *value_of,
                                         void *owner)
{
    SCOPED(patch_decoder) decoder = {.page = page, .value_of = value_of, .owner = owner};
    uint64_t size = size_of_values(page);
    if (size <= PAGE_DECODED_MAX && has_zstd())
        decoder.next_value = page_reserve_values(page, size);
    if (decoder.next_value != NULL)
        decoder.context = zstd.create();
    for (uint32_t i = 0; i < ca_page_count(page); i++)
        if (is_patch(ca_page_row(page, i)) && !decode_row(&decoder, i))
            return ca_page_row(page, i);
    return NULL;
}
