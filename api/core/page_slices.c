#include "api/core/page_slices.h"

#include <assert.h>

static bool is_backwards(const struct message_read *read)
{
    return read->before > 0 || read->at_time > 0 || read->last || read->reverse;
}

void page_slices_close(struct page_slices *slices)
{
    bytes_close(&slices->rows);
    *slices = (struct page_slices){0};
}

bool page_slices_is_incomplete(const struct message_read *read, const struct message_page *page)
{
    bool is_at_bound = is_backwards(read) ? page->at_start : page->at_end;
    return page->is_late && page->error.size == 0 && !read->exact && !is_at_bound &&
           page->count < read->limit && page->rows.size < read->bytes;
}

static struct span copy_hash(uint8_t copy[HASH_SIZE], struct span hash)
{
    if (hash.size != HASH_SIZE)
        return (struct span){0};
    memcpy(copy, hash.data, HASH_SIZE);
    return SPAN(copy, HASH_SIZE);
}

static void take_start(struct page_slices *slices, const struct message_page *slice)
{
    slices->page.prev_id = slice->prev_id;
    slices->page.prev_hash = copy_hash(slices->prev_hash, slice->prev_hash);
}

static void take_end(struct page_slices *slices, const struct message_page *slice)
{
    slices->page.at_end = slice->at_end;
    slices->page.scanned_to = slice->scanned_to;
    slices->page.next_id = slice->next_id;
    slices->page.next_hash = copy_hash(slices->next_hash, slice->next_hash);
    slices->page.last_id = slice->last_id;
}

/* Returns the larger clock error of the two pages, or 0 (unknown) if either is unknown. */
static uint64_t larger_clock_error(const struct message_page *a, const struct message_page *b)
{
    bool is_known = a->clock_error_ns > 0 && b->clock_error_ns > 0;
    return is_known ? max_u64(a->clock_error_ns, b->clock_error_ns) : 0;
}

static void prepend(struct bytes *rows, struct span older)
{
    struct bytes joined = {0};
    bytes_append_span(&joined, older);
    bytes_append_span(&joined, bytes_span(rows));
    bytes_close(rows);
    *rows = joined;
}

void page_slices_add(struct page_slices *slices, const struct message_read *read,
                     const struct message_page *slice)
{
    struct message_page *page = &slices->page;
    bool is_first = !slices->has_slice, backwards = is_backwards(read);
    bool fits = page->count == 0 || page->rows.size + slice->rows.size <= read->bytes;
    assert(!is_first || slice->error.size == 0);
    page->is_late = false;
    if (slice->error.size > 0 || !fits)
        return;
    if (is_first || backwards || (page->count == 0 && slice->count > 0))
        take_start(slices, slice);
    if (is_first || backwards)
        page->at_start = slice->at_start;
    if (is_first || !backwards)
        take_end(slices, slice);
    page->clock_error_ns = is_first ? slice->clock_error_ns : larger_clock_error(page, slice);
    if (backwards && !read->reverse)
        prepend(&slices->rows, slice->rows);
    else
        bytes_append_span(&slices->rows, slice->rows);
    page->rows = bytes_span(&slices->rows);
    page->count += slice->count;
    page->first_id = slice->first_id;
    page->by_key = slice->by_key;
    page->current = slice->current;
    page->is_late = slice->is_late;
    slices->has_slice = true;
}

void page_slices_continue(const struct page_slices *slices, struct message_read *read)
{
    const struct message_page *page = &slices->page;
    if (!slices->has_slice)
        return;
    read->limit -= page->count;
    read->bytes -= page->rows.size;
    if (is_backwards(read)) {
        read->before = page->prev_id;
    } else {
        read->since = page->scanned_to;
        read->since_hash = (struct span){0};
    }
}
