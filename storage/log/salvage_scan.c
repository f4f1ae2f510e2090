#include "storage/log/salvage_scan.h"

#include "protocol/log/entry.h"
#include "storage/log/segment.h"

#include <endian.h>

/* https://www.sqlite.org/fileformat2.html sections 1.6 and 4: numbers are big-endian. */
enum {
    STATE_PAGE_SIZE = 4096,
    LEAF = 0x0d, /* type of a page with rows */
    FILE_HEADER = 100,
    WAL_HEADER = 32,
    FRAME_HEADER = 24,
    KIND_MAX = 32,
    PAYLOAD_HEAD_MAX = 24, /* of a row, before its record */
};

static uint32_t big_u16(const uint8_t *at)
{
    return (uint32_t)at[0] << 8 | at[1];
}

static uint32_t big_u32(const uint8_t *at)
{
    return be32toh(load_u32(at));
}

/* A quick check, because most bytes are no record. Index and term are below 2^48 in every log. */
static bool may_be_record(struct span rest)
{
    return rest.size >= ENTRY_HEADER_SIZE && rest.data[0] == ENTRY_VERSION && rest.data[1] > 0 &&
           rest.data[1] <= KIND_MAX && load_u16(rest.data + 22) == 0 &&
           load_u16(rest.data + 30) == 0 && entry_index_of(rest) > 0 && entry_term_of(rest) > 0;
}

/* The intact record at the start of `rest`; empty: there is none. */
static struct span record_at(struct span rest)
{
    size_t size = may_be_record(rest) ? entry_size(rest) : 0;
    struct span record = SPAN(rest.data, size);
    return size >= ENTRY_HEADER_SIZE && size <= rest.size && entry_is_intact(record)
               ? record
               : (struct span){0};
}

void salvage_scan_bytes(struct span file, salvage_scan_on_record *each, void *owner)
{
    for (size_t at = 0; at + ENTRY_HEADER_SIZE <= file.size;) {
        const uint8_t *next = memchr(file.data + at, ENTRY_VERSION, file.size - at);
        if (next == NULL)
            return;
        at = (size_t)(next - file.data);
        struct span record = record_at(SPAN(next, file.size - at));
        if (record.size > 0)
            each(owner, record, true);
        at += record.size > 0 ? record.size : 1;
    }
}

/* ---- pages ----------------------------------------------------------------------------------- */

struct scan {
    struct span file, wal;
    size_t page_size;
    salvage_scan_on_row *each;
    void *owner;
    uint32_t frames;
    uint32_t *newest; /* for each page number: its last frame + 1; 0: none */
    uint32_t pages;   /* size of `newest` */
    struct bytes payload;
};

static const uint8_t *frame_at(const struct scan *scan, uint32_t frame)
{
    return scan->wal.data + WAL_HEADER + (size_t)frame * (FRAME_HEADER + scan->page_size);
}

/* Lends a page from its last frame in the -wal, or from the file. NULL: in neither. */
static const uint8_t *page_at(const struct scan *scan, uint32_t number, bool file_first)
{
    bool in_wal = number < scan->pages && scan->newest[number] > 0;
    bool in_file = number > 0 && (size_t)number * scan->page_size <= scan->file.size;
    if (in_wal && !(file_first && in_file))
        return frame_at(scan, scan->newest[number] - 1) + FRAME_HEADER;
    return in_file ? scan->file.data + (size_t)(number - 1) * scan->page_size : NULL;
}

static void find_frames(struct scan *scan)
{
    size_t step = FRAME_HEADER + scan->page_size;
    size_t most = scan->file.size / scan->page_size + scan->wal.size / step + 2;
    scan->frames =
        scan->wal.size > WAL_HEADER ? (uint32_t)((scan->wal.size - WAL_HEADER) / step) : 0;
    scan->pages = (uint32_t)most;
    scan->newest = bytes_zeroed(most, sizeof *scan->newest);
    for (uint32_t frame = 0; frame < scan->frames; frame++) {
        uint32_t number = big_u32(frame_at(scan, frame));
        if (number < scan->pages)
            scan->newest[number] = frame + 1;
    }
}

/* Reads a number of one to nine bytes; false: it goes beyond `end`. */
static bool read_varint(const uint8_t **at, const uint8_t *end, uint64_t *number)
{
    *number = 0;
    for (int i = 0; i < 9 && *at < end; i++) {
        uint8_t byte = *(*at)++;
        if (i == 8) {
            *number = *number << 8 | byte;
            return true;
        }
        *number = *number << 7 | (byte & 0x7f);
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* How many bytes of a large payload are on the leaf page. */
static size_t local_size(const struct scan *scan, size_t payload)
{
    size_t most = scan->page_size - 35, least = (scan->page_size - 12) * 32 / 255 - 23;
    size_t surplus = least + (payload - least) % (scan->page_size - 4);
    return surplus <= most ? surplus : least;
}

/* Puts a payload together from its pages; false: one is missing. */
static bool join_payload(struct scan *scan, const uint8_t *local, size_t payload, bool file_first)
{
    size_t here = local_size(scan, payload);
    uint32_t next = big_u32(local + here);
    bytes_clear(&scan->payload);
    bytes_append(&scan->payload, local, here);
    while (scan->payload.size < payload) {
        const uint8_t *page = page_at(scan, next, file_first);
        size_t left = payload - scan->payload.size;
        if (page == NULL)
            return false;
        bytes_append(&scan->payload, page + 4, min_u64(left, scan->page_size - 4));
        next = big_u32(page);
    }
    return true;
}

static void read_cell(struct scan *scan, const uint8_t *page, uint32_t offset)
{
    const uint8_t *at = page + offset, *end = page + scan->page_size;
    uint64_t payload, row;
    if (!read_varint(&at, end, &payload) || !read_varint(&at, end, &row))
        return;
    size_t left = (size_t)(end - at);
    if (payload <= scan->page_size - 35) {
        if (payload <= left)
            scan->each(scan->owner, SPAN(at, payload), true);
        return;
    }
    if (payload > ENTRY_SIZE_MAX + PAYLOAD_HEAD_MAX || left < local_size(scan, payload) + 4)
        return;
    for (int file_first = 0; file_first < 2; file_first++)
        if (join_payload(scan, at, payload, file_first != 0) &&
            scan->each(scan->owner, bytes_span(&scan->payload), false))
            return;
}

static void read_page(struct scan *scan, const uint8_t *page, uint32_t header)
{
    if (page[header] != LEAF)
        return;
    uint32_t cells = big_u16(page + header + 3), array = header + 8;
    for (uint32_t i = 0; i < cells && array + 2 * i + 2 <= scan->page_size; i++)
        read_cell(scan, page, big_u16(page + array + 2 * i) % scan->page_size);
}

static void read_pages(struct scan scan)
{
    find_frames(&scan);
    for (size_t at = 0; at + scan.page_size <= scan.file.size; at += scan.page_size)
        read_page(&scan, scan.file.data + at, at == 0 ? FILE_HEADER : 0);
    for (uint32_t frame = 0; frame < scan.frames; frame++)
        read_page(&scan, frame_at(&scan, frame) + FRAME_HEADER, 0);
    bytes_free(scan.newest);
    bytes_close(&scan.payload);
}

void salvage_scan_rows(struct span file, struct span wal, salvage_scan_on_row *each, void *owner)
{
    read_pages((struct scan){
        .file = file, .wal = wal, .page_size = STATE_PAGE_SIZE, .each = each, .owner = owner});
}

struct sink {
    salvage_scan_on_record *each;
    void *owner;
};

/* Reports the record in a row. Rows in one piece are left to salvage_scan_bytes. */
static bool take_row(void *owner, struct span payload, bool in_place)
{
    const struct sink *sink = owner;
    for (size_t head = 1; !in_place && head < PAYLOAD_HEAD_MAX && head < payload.size; head++) {
        struct span record = record_at(SPAN(payload.data + head, payload.size - head));
        if (record.size + head != payload.size || record.size == 0)
            continue;
        sink->each(sink->owner, record, false);
        return true;
    }
    return false;
}

void salvage_scan_pages(struct span file, struct span wal, salvage_scan_on_record *each,
                        void *owner)
{
    /* The header that names the page size may be damaged. The wrong size yields no intact record.
     */
    static const size_t page_sizes[] = {SEGMENT_PAGE_SIZE, SEGMENT_LARGE_PAGE_SIZE};
    struct sink sink = {each, owner};
    for (size_t i = 0; i < COUNT_OF(page_sizes); i++)
        read_pages((struct scan){.file = file,
                                 .wal = wal,
                                 .page_size = page_sizes[i],
                                 .each = take_row,
                                 .owner = &sink});
}

/* ---- values ---------------------------------------------------------------------------------- */

/* Types 0 to 9 are numbers of 0 to 8 bytes, types from 12 on are blobs and texts of any size. */
static size_t size_of(uint64_t type)
{
    static const uint8_t sizes[] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};
    return type < COUNT_OF(sizes) ? sizes[type] : (size_t)(type - COUNT_OF(sizes)) / 2;
}

bool salvage_scan_values(struct span payload, struct salvage_value *values, uint32_t count)
{
    const uint8_t *at = payload.data, *end = at + payload.size, *value;
    uint64_t head, type;
    if (!read_varint(&at, end, &head) || head > payload.size)
        return false;
    value = payload.data + head;
    for (uint32_t i = 0; i < count; i++) {
        if (!read_varint(&at, payload.data + head, &type) || size_of(type) > (size_t)(end - value))
            return false;
        values[i] = (struct salvage_value){.number = type == 9};
        if (type >= 12)
            values[i].bytes = SPAN(value, size_of(type));
        for (size_t byte = 0; type < 12 && byte < size_of(type); byte++)
            values[i].number = values[i].number << 8 | value[byte];
        value += size_of(type);
    }
    return at == payload.data + head && value == end;
}
