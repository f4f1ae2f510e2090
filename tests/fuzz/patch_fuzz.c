/* patch_fuzz.c - pages with patches: any bytes as a page, and a valid patch with one byte changed.
 */
#include "client/c/handle/client.h"
#include "client/c/watch/patch_decoder.h"
#include "protocol/log/value_patch.h"
#include "protocol/wire.h"

#include <assert.h>
#include <zstd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct ca_bytes value_of(void *owner, struct ca_bytes key, uint64_t *id)
{
    *id = 1;
    return client_bytes(*(struct span *)owner);
}

/* Returns true if the page is accepted, and its last row has this value. */
static bool decode(struct span rows, struct span base, struct span value)
{
    struct ca_page *page;
    bool is_equal = false;
    if (page_open(rows, false, &page) != ERR_NONE)
        return false;
    bool is_accepted = patch_decoder_apply(page, value_of, &base) == NULL;
    for (uint32_t i = 0; is_accepted && i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        assert(row->data.size == row->data_size);
        is_equal = span_equal(SPAN(row->data.data, row->data.size), value);
    }
    ca_page_close(page);
    return is_equal;
}

/* Returns false if the patch is not smaller than its value. */
static bool add_row(struct bytes *rows, uint64_t id, struct span base, struct span value,
                    bool has_checksum)
{
    uint8_t patch[8192];
    ZSTD_CCtx *zstd = ZSTD_createCCtx();
    save_u64(patch, id - 1);
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, has_checksum);
    ZSTD_CCtx_refPrefix(zstd, base.data, base.size);
    size_t size = ZSTD_compress2(zstd, patch + VALUE_PATCH_FRAME_AT,
                                 sizeof patch - VALUE_PATCH_FRAME_AT, value.data, value.size);
    ZSTD_freeCCtx(zstd);
    if (ZSTD_isError(size) || VALUE_PATCH_FRAME_AT + size >= value.size)
        return false;
    wire_pack_map(rows, 3);
    wire_pack_counter(rows, "id", id);
    wire_pack_counter(rows, "size", value.size);
    wire_pack_text(rows, SPAN_TEXT("data"));
    wire_pack_bin(rows, SPAN(patch, VALUE_PATCH_FRAME_AT + size));
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SCOPED(bytes) rows = {0};
    struct span all = SPAN(data, size);
    decode(all, all, all);
    if (size < 8)
        return 0;
    struct span base = SPAN(data + 4, size - 4), middle = SPAN(data + 2, size - 3);
    bool has_checksum = data[0] % 8 != 0;
    wire_pack_array(&rows, 2);
    if (!add_row(&rows, 2, base, middle, true) || !add_row(&rows, 3, middle, all, has_checksum))
        return 0;
    bool is_exact = decode(bytes_span(&rows), base, all);
    assert(is_exact == has_checksum);
    rows.data[data[1] % rows.size] ^= data[2];
    decode(bytes_span(&rows), base, all);
    return 0;
}
