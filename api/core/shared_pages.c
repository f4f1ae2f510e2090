#include "api/core/shared_pages.h"

#include "protocol/log/watch_position.h"
#include "protocol/wire.h"

#include <assert.h>

/* The estimated memory use of a page, excluding its rows. */
enum { PAGE_OVERHEAD_BYTES = 4 << 10 };

struct page_reader {
    uint64_t ticket, version;
};

/* ---- states ---------------------------------------------------------------------------------- */

static void unlist(struct shared_pages *pages, struct shared_page *page)
{
    struct shared_page_list *list = &pages->lists[page->state];
    *(page->previous != NULL ? &page->previous->next : &list->first) = page->next;
    *(page->next != NULL ? &page->next->previous : &list->last) = page->previous;
    list->count--;
    list->bytes -= page->bytes;
}

static void enlist(struct shared_pages *pages, struct shared_page *page,
                   enum shared_page_state state)
{
    struct shared_page_list *list = &pages->lists[state];
    page->state = state;
    page->bytes = PAGE_OVERHEAD_BYTES +
                  (state == SHARED_PAGE_READING ? page->bytes_max : page->result.rows.size);
    page->previous = list->last;
    page->next = NULL;
    *(list->last != NULL ? &list->last->next : &list->first) = page;
    list->last = page;
    list->count++;
    list->bytes += page->bytes;
}

static void move_to_end(struct shared_pages *pages, struct shared_page *page,
                        enum shared_page_state state)
{
    unlist(pages, page);
    enlist(pages, page, state);
}

static void drop_result(struct shared_page *page)
{
    struct blob **blobs[] = {&page->changes, &page->hidden, &page->position, &page->hash,
                             &page->error};
    for (size_t i = 0; i < COUNT_OF(blobs); i++) {
        blob_release(*blobs[i]);
        *blobs[i] = NULL;
    }
    page->result = (struct message_watch_read){0};
}

static void read_again(struct shared_pages *pages, struct shared_page *page)
{
    drop_result(page);
    move_to_end(pages, page, SHARED_PAGE_DUE);
}

static void remove_page(struct shared_pages *pages, struct shared_page *page)
{
    if (pages->served == page)
        pages->served = NULL;
    unlist(pages, page);
    hash_table_remove(&pages->by_query, &page->link);
    drop_result(page);
    bytes_close(&page->query);
    bytes_close(&page->readers);
    bytes_free(page);
}

static struct shared_page *find_or_add(struct shared_pages *pages,
                                       const struct message_read_watch *query, bool can_wait)
{
    struct message message = {.type = MESSAGE_READ_WATCH, .read_watch = *query};
    SCOPED(bytes) key = {0};
    message.read_watch.ticket = can_wait;
    message.read_watch.applied_index = 0;
    message_encode(&message, &key);
    struct shared_page *page = hash_table_find(&pages->by_query, bytes_span(&key));
    if (page != NULL)
        return page;
    page = bytes_zeroed(1, sizeof *page);
    page->bytes_max = query->bytes;
    bytes_append_span(&page->query, bytes_span(&key));
    hash_table_add(&pages->by_query, &page->link, bytes_span(&page->query), page);
    enlist(pages, page, SHARED_PAGE_DUE);
    return page;
}

/* ---- readers --------------------------------------------------------------------------------- */

static struct page_reader first_reader(const struct shared_page *page)
{
    struct page_reader reader;
    memcpy(&reader, page->readers.data + page->served, sizeof reader);
    return reader;
}

static void remove_first_reader(struct shared_page *page)
{
    page->served += sizeof(struct page_reader);
    if (2 * page->served < page->readers.size)
        return;
    page->readers.size -= page->served;
    memmove(page->readers.data, page->readers.data + page->served, page->readers.size);
    page->served = 0;
}

static bool is_usable(const struct shared_page *page, uint64_t version, uint64_t now_ms)
{
    return first_reader(page).version <= page->version &&
           (page->version == version || now_ms < page->since_ms + SHARED_PAGES_FRESH_MS);
}

static bool is_paced(const struct shared_page *page)
{
    return page->result.rows.size > SHARED_PAGES_SMALL_BYTES &&
           page->uses >= SHARED_PAGES_FIRST_READERS;
}

/* Evicts idle pages beyond the memory limit. Also frees the most recently idled page if it is large
 * and had only one reader. The next page can then reuse the memory, which speeds up a single client
 * that reads many keys. */
static void drop_idle_excess(struct shared_pages *pages)
{
    const struct shared_page_list *idle = &pages->lists[SHARED_PAGE_IDLE];
    if (idle->last != NULL && idle->last->uses == 1 &&
        idle->last->result.rows.size > SHARED_PAGES_SMALL_BYTES)
        remove_page(pages, idle->last);
    while (idle->bytes > SHARED_PAGES_IDLE_BYTES)
        remove_page(pages, idle->first);
}

static struct span keep(struct blob **blob, struct span bytes)
{
    *blob = blob_copy(bytes);
    return blob_span(*blob);
}

static struct span keep_rows(struct blob **blob, uint64_t count, struct span rows)
{
    SCOPED(bytes) head = {0};
    wire_pack_array(&head, (uint32_t)count);
    size_t size = head.size + rows.size;
    *blob = bytes_resize(blob_copy(bytes_span(&head)), 1, sizeof **blob + size);
    (*blob)->size = (uint32_t)size;
    if (rows.size > 0)
        memcpy((*blob)->data + head.size, rows.data, rows.size);
    return SPAN((*blob)->data + head.size, rows.size);
}

static bool ends_with(const struct blob *blob, struct span bytes)
{
    return blob != NULL && bytes.size > 0 && bytes.data + bytes.size == blob->data + blob->size;
}

static void shorten(struct shared_pages *pages, struct shared_page *page, uint64_t bytes)
{
    struct message query;
    enum err err = message_decode(bytes_span(&page->query), &query);
    assert(err == ERR_NONE);
    bool can_wait = query.read_watch.ticket != 0;
    query.read_watch.bytes = bytes;
    for (; page->readers.size > 0; remove_first_reader(page)) {
        query.read_watch.ticket = first_reader(page).ticket;
        shared_pages_add(pages, &query.read_watch, can_wait, first_reader(page).version);
    }
    remove_page(pages, page);
}

/* ---- the interface --------------------------------------------------------------------------- */

void shared_pages_close(struct shared_pages *pages)
{
    for (struct shared_page *page; (page = hash_table_oldest(&pages->by_query)) != NULL;)
        remove_page(pages, page);
}

void shared_pages_add(struct shared_pages *pages, const struct message_read_watch *query,
                      bool can_wait, uint64_t version)
{
    struct shared_page *page = find_or_add(pages, query, can_wait);
    const struct page_reader reader = {query->ticket, version};
    bytes_append(&page->readers, &reader, sizeof reader);
    if (page->state != SHARED_PAGE_IDLE)
        return;
    if (page->version == version && page->result.error.size == 0)
        move_to_end(pages, page, SHARED_PAGE_READY);
    else
        read_again(pages, page);
}

bool shared_pages_next_query(struct shared_pages *pages, uint64_t version, uint64_t now_ms,
                             struct message *query)
{
    const struct shared_page_list *lists = pages->lists;
    struct shared_page *page = lists[SHARED_PAGE_DUE].first;
    uint64_t busy_bytes = lists[SHARED_PAGE_READING].bytes + lists[SHARED_PAGE_READY].bytes;
    if (page == NULL || busy_bytes >= SHARED_PAGES_BUSY_BYTES ||
        lists[SHARED_PAGE_READING].count == SHARED_PAGES_READING_MAX)
        return false;
    enum err err = message_decode(bytes_span(&page->query), query);
    assert(err == ERR_NONE);
    page->ticket = query->read_watch.ticket = ++pages->last_ticket;
    page->version = version;
    page->since_ms = now_ms;
    move_to_end(pages, page, SHARED_PAGE_READING);
    return true;
}

void shared_pages_on_result(struct shared_pages *pages, const struct message_watch_read *result,
                            uint64_t now_ms)
{
    struct shared_page *page = pages->lists[SHARED_PAGE_READING].first;
    while (page != NULL && page->ticket != result->ticket)
        page = page->next;
    if (page == NULL)
        return;
    page->since_ms = now_ms;
    page->result = *result;
    page->result.rows = keep_rows(&page->changes, result->count, result->rows);
    page->result.position = keep(&page->position, result->position);
    page->result.hash = keep(&page->hash, result->hash);
    page->result.error = keep(&page->error, result->error);
    move_to_end(pages, page, SHARED_PAGE_READY);
}

bool shared_pages_next_reader(struct shared_pages *pages, bool is_network_full, uint64_t version,
                              uint64_t now_ms, struct message_watch_read *result)
{
    drop_idle_excess(pages);
    struct shared_page *page = pages->lists[SHARED_PAGE_READY].first, *next;
    for (; page != NULL; page = next) {
        next = page->next;
        if (is_network_full && is_paced(page))
            continue;
        if (is_usable(page, version, now_ms))
            break;
        read_again(pages, page);
    }
    if (page == NULL)
        return false;
    *result = page->result;
    result->ticket = first_reader(page).ticket;
    page->result.cpu_us = 0;
    pages->was_paced = is_paced(page);
    pages->served = page;
    page->uses += result->ticket != 0;
    remove_first_reader(page);
    move_to_end(pages, page, page->readers.size > 0 ? SHARED_PAGE_READY : SHARED_PAGE_IDLE);
    return true;
}

void shared_pages_read_ahead(struct shared_pages *pages, uint64_t version)
{
    const struct shared_page *page = pages->served;
    struct watch_position next;
    struct message query;
    if (page->uses > 1 || page->version != version ||
        watch_position_decode(page->result.position, &next) != ERR_NONE || next.phase != WATCH_SCAN)
        return;
    enum err err = message_decode(bytes_span(&page->query), &query);
    assert(err == ERR_NONE);
    bool can_wait = query.read_watch.ticket != 0;
    query.read_watch.ticket = 0;
    query.read_watch.position = page->result.position;
    shared_pages_add(pages, &query.read_watch, can_wait, version);
}

struct blob *shared_pages_lender(const struct shared_pages *pages, struct span bytes)
{
    const struct shared_page *page = pages->served;
    if (page == NULL)
        return NULL;
    if (ends_with(page->changes, bytes))
        return page->changes;
    return ends_with(page->hidden, bytes) ? page->hidden : NULL;
}

void shared_pages_shorten(struct shared_pages *pages, uint64_t bytes)
{
    struct shared_page *page, *next;
    for (page = pages->lists[SHARED_PAGE_DUE].first; page != NULL; page = next) {
        next = page->next;
        if (page->bytes_max > bytes)
            shorten(pages, page, bytes);
    }
    for (page = pages->lists[SHARED_PAGE_READY].first; page != NULL; page = next) {
        next = page->next;
        if (page->bytes_max > bytes && page->result.rows.size > bytes && page->result.count > 1)
            shorten(pages, page, bytes);
    }
}

void shared_pages_expire(struct shared_pages *pages, uint64_t now_ms)
{
    const struct shared_page_list *reading = &pages->lists[SHARED_PAGE_READING];
    while (reading->first != NULL && reading->first->since_ms + SHARED_PAGES_STORAGE_MS <= now_ms)
        read_again(pages, reading->first);
    struct shared_page *page = pages->lists[SHARED_PAGE_IDLE].first, *next;
    for (; page != NULL; page = next) {
        next = page->next;
        if (page->since_ms + SHARED_PAGES_FRESH_MS <= now_ms)
            remove_page(pages, page);
    }
}
