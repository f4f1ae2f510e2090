#include "common/secret_mask.h"

enum { RUN_BYTES = 6 };

static uint64_t shift_in(uint64_t window, uint8_t byte)
{
    return (window << 8 | byte) & ((UINT64_C(1) << 8 * RUN_BYTES) - 1);
}

static uint16_t hash_of(uint64_t window)
{
    return (uint16_t)(window % 65521);
}

static void hide_window(struct secret_mask *mask)
{
    uint64_t window = 0;
    for (size_t end = 1; end <= mask->original.size; end++) {
        window = shift_in(window, mask->original.data[end - 1]);
        if (end >= RUN_BYTES && window == mask->window)
            memset(mask->text + end - RUN_BYTES, '*', RUN_BYTES);
    }
}

void secret_mask_begin(struct secret_mask *mask, const char *text)
{
    uint64_t window = 0;
    *mask = (struct secret_mask){.original = SPAN(text, strnlen(text, sizeof mask->text - 1))};
    memcpy(mask->text, text, mask->original.size);
    for (size_t end = 1; end <= mask->original.size; end++) {
        window = shift_in(window, mask->original.data[end - 1]);
        if (end >= RUN_BYTES)
            mask->has_run[hash_of(window)] = true;
    }
}

void secret_mask_add(struct secret_mask *mask, struct span data)
{
    for (size_t i = 0; i < data.size; i++) {
        mask->window = shift_in(mask->window, data.data[i]);
        if (mask->has_run[hash_of(mask->window)])
            hide_window(mask);
    }
}
