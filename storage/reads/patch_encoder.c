#include "storage/reads/patch_encoder.h"

#include "common/clock.h"
#include "common/cpu_budget.h"
#include "common/string_table.h"
#include "protocol/log/value_patch.h"
#include "protocol/wire.h"
#include "storage/index/filter_scan.h"

#include <stdlib.h>
#include <zstd.h>

enum {
    VALUE_BYTES_MIN = 512,
    /* A query with a short time limit patches only values of at least this size. Such a query has
     * time to read at most one base (the previous value that a patch is relative to), because
     * reading a base means reading the whole put that contains it. */
    SHORT_QUERY_VALUE_BYTES_MIN = 64 << 10,
    /* A patch must be this many times smaller than the value, because plain compression achieves
     * about this ratio anyway. */
    SHRINK_FACTOR_MIN = 4,
    /* zstd's long-distance matching is enabled for a base of at least this size, because zstd's
     * normal search remembers too few positions. */
    LONG_DISTANCE_BYTES = 32 << 10,
};

struct base {
    uint64_t id; /* the id of the change that wrote the value, or 0 if there is no base */
    struct span value;
};

/* A row whose value may become a patch. */
struct candidate {
    struct span row;
    struct base base; /* `base.value` is empty unless the base is in this page */
    /* The location of the patched row in `patched_rows`; the size is 0 if the row is not
     * patched. */
    size_t patched_at, patched_size;
};

struct patch_encoder {
    struct filter_scan scan;
    struct change_reader reader;
    struct string_table keys; /* the keys of the rows seen so far */
    struct bytes bases;       /* the last row of each key, as struct base, indexed by key number */
    struct bytes candidates;  /* an array of struct candidate */
    ZSTD_CCtx *zstd;
    struct bytes patch, whole_rows, patched_rows;
};

static void patch_encoder_close(struct patch_encoder *encoder)
{
    filter_scan_close(&encoder->scan);
    string_table_close(&encoder->keys);
    bytes_close(&encoder->bases);
    bytes_close(&encoder->candidates);
    ZSTD_freeCCtx(encoder->zstd);
    bytes_close(&encoder->patch);
    bytes_close(&encoder->whole_rows);
    bytes_close(&encoder->patched_rows);
}

/* Records `next` as the latest row of its key, and returns the key's previous row in this page. */
static struct base swap_base(struct patch_encoder *encoder, struct span key, struct base next)
{
    struct base previous = {0};
    size_t at = string_table_add(&encoder->keys, key) * sizeof next;
    if (at == encoder->bases.size)
        bytes_append(&encoder->bases, &previous, sizeof previous);
    memcpy(&previous, encoder->bases.data + at, sizeof previous);
    memcpy(encoder->bases.data + at, &next, sizeof next);
    return previous;
}

/* Returns a change as a base. The data of a deletion is ignored, because no client keeps it. */
static struct base base_of(uint64_t id, const struct change *change)
{
    return (struct base){id, change->removes ? (struct span){0} : change->data};
}

/* Returns the id of the previous change of a key, or 0 if it cannot be found. */
static uint64_t find_base(struct patch_encoder *encoder, struct span key, uint64_t before)
{
    uint64_t id;
    filter_scan_close(&encoder->scan);
    filter_scan_reset(&encoder->scan);
    encoder->scan.key = (struct key_filter){.text = key};
    return filter_scan_previous(&encoder->scan, before, 0, &id) == ERR_NONE ? id : 0;
}

/* Reads a base from the log, or returns an empty base on error. Corruption is left for the
 * background scrub to handle, because this read can do without the base. */
static struct base read_base(struct patch_encoder *encoder, uint64_t id)
{
    struct change change;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    if (change_reader_read(&encoder->reader, id, &change, &time, hash) != ERR_NONE)
        return (struct base){0};
    return base_of(id, &change);
}

/* Returns an empty span if the patch is too large. */
static struct span encode_patch(struct patch_encoder *encoder, struct base base, struct span value)
{
    if (encoder->zstd == NULL)
        encoder->zstd = ZSTD_createCCtx();
    if (encoder->zstd == NULL || base.value.size == 0)
        return (struct span){0};
    size_t capacity = value.size / SHRINK_FACTOR_MIN;
    uint8_t *patch = bytes_reserve(&encoder->patch, VALUE_PATCH_FRAME_AT + capacity);
    save_u64(patch, base.id);
    ZSTD_CCtx_reset(encoder->zstd, ZSTD_reset_session_only);
    ZSTD_CCtx_setParameter(encoder->zstd, ZSTD_c_checksumFlag, 1);
    ZSTD_CCtx_setParameter(encoder->zstd, ZSTD_c_enableLongDistanceMatching,
                           base.value.size >= LONG_DISTANCE_BYTES);
    ZSTD_CCtx_refPrefix(encoder->zstd, base.value.data, base.value.size);
    size_t size = ZSTD_compress2(encoder->zstd, patch + VALUE_PATCH_FRAME_AT, capacity, value.data,
                                 value.size);
    return SPAN(patch, ZSTD_isError(size) ? 0 : VALUE_PATCH_FRAME_AT + size);
}

/* Adds a row to the candidates if its value is large enough and has a base. */
static void consider_row(struct patch_encoder *encoder, struct span row)
{
    struct change change;
    struct span hash;
    uint64_t id, ts;
    if (change_row_decode(row, &id, &ts, &hash, &change) != ERR_NONE)
        return;
    struct base base = swap_base(encoder, change.key, base_of(id, &change));
    bool is_short = encoder->scan.timer->limit_us <= CPU_SHORT_QUERY_US;
    if (change.data.size < (is_short ? SHORT_QUERY_VALUE_BYTES_MIN : VALUE_BYTES_MIN) ||
        change.removes || (base.id != 0 && base.value.size == 0))
        return;
    if (base.id == 0)
        base.id = find_base(encoder, change.key, id);
    struct candidate candidate = {.row = row, .base = base};
    if (base.id != 0)
        bytes_append(&encoder->candidates, &candidate, sizeof candidate);
}

static void patch_row(struct patch_encoder *encoder, struct candidate *candidate)
{
    struct bytes *out = &encoder->patched_rows;
    struct change change;
    struct span hash;
    uint64_t id, ts;
    if (change_row_decode(candidate->row, &id, &ts, &hash, &change) != ERR_NONE)
        return;
    size_t size = change.data.size, map_at = out->size;
    struct base base = candidate->base;
    if (base.value.size == 0)
        base = read_base(encoder, base.id);
    change.data = encode_patch(encoder, base, change.data);
    if (change.data.size == 0)
        return;
    change_row_encode(id, ts, hash.data, &change, out);
    /* Increment the field count of the msgpack map, because the field "size" is appended below. The
     * map is small, so the count is in its first byte. */
    out->data[map_at]++;
    wire_pack_counter(out, "size", size);
    candidate->patched_at = map_at;
    candidate->patched_size = out->size - map_at;
}

static int compare_bases(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return (a->base.id > b->base.id) - (a->base.id < b->base.id);
}

static int compare_rows(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return (a->row.data > b->row.data) - (a->row.data < b->row.data);
}

/* Creates the patches, and appends the patched page to `out`. Reading a base loads the whole put
 * that contains it, and the reader caches only the last put. The patches are therefore created in
 * the order of their bases' ids, so that each put is loaded only once. */
static void append_page(struct patch_encoder *encoder, struct bytes *out)
{
    struct candidate *candidates = (struct candidate *)(void *)encoder->candidates.data;
    size_t count = encoder->candidates.size / sizeof *candidates;
    struct span rest = bytes_span(&encoder->whole_rows);
    qsort(candidates, count, sizeof *candidates, compare_bases);
    for (size_t i = 0; i < count && (i == 0 || !query_timer_is_late(encoder->scan.timer)); i++)
        patch_row(encoder, &candidates[i]);
    qsort(candidates, count, sizeof *candidates, compare_rows);
    for (const struct candidate *each = candidates; each < candidates + count; each++) {
        if (each->patched_size == 0)
            continue;
        size_t before = (size_t)(each->row.data - rest.data), end = before + each->row.size;
        bytes_append(out, rest.data, before);
        bytes_append(out, encoder->patched_rows.data + each->patched_at, each->patched_size);
        rest = SPAN(rest.data + end, rest.size - end);
    }
    bytes_append_span(out, rest);
}

void patch_encoder_apply(struct read_service *service)
{
    static const struct texts no_tags;
    struct bytes *out = &service->buffers.rows;
    SCOPED(patch_encoder)
    encoder = {.scan = {.segments = service->segments,
                        .filter = {&no_tags, &no_tags, &no_tags},
                        .timer = &service->timer},
               .reader = {.segments = service->segments, .records = &service->buffers.records}};
    struct span rest = bytes_span(out), row;
    random_fill(encoder.keys.key, sizeof encoder.keys.key);
    while (wire_take(&rest, &row)) {
        consider_row(&encoder, row);
        if (query_timer_is_late(&service->timer))
            break;
    }
    if (encoder.candidates.size == 0)
        return;
    encoder.whole_rows = *out;
    *out = (struct bytes){0};
    append_page(&encoder, out);
}
