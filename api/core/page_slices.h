/* page_slices.h - PURE: assembles one page of changes from several short queries.
 *
 * Storage runs one query at a time. While clients compete for storage, a long query is therefore
 * split into short queries ("slices"), and the queries of other clients run in between. Each slice
 * is an ordinary page that starts where the previous one ended. */
#ifndef API_CORE_PAGE_SLICES_H
#define API_CORE_PAGE_SLICES_H

#include "common/bytes.h"
#include "common/hash.h"
#include "protocol/message.h"

/* A zeroed struct contains no slices. */
struct page_slices {
    struct message_page page; /* all slices so far; its spans point into this struct */
    struct bytes rows;
    uint8_t next_hash[HASH_SIZE], prev_hash[HASH_SIZE];
    bool has_slice;
};

void page_slices_close(struct page_slices *slices);

/* Returns true if the page has fewer changes than `read` asks for only because the query reached
 * its time limit. */
bool page_slices_is_incomplete(const struct message_read *read, const struct message_page *page);

/* Adds the next slice. `read` is the client's query, with `limit` and `bytes` above 0. A slice that
 * has failed, or would make the page exceed `read->bytes`, is dropped, and the page is then
 * complete; the client's next page starts where the dropped slice began. The first slice must have
 * succeeded. */
void page_slices_add(struct page_slices *slices, const struct message_read *read,
                     const struct message_page *slice);

/* Turns the client's query into the query for the next slice. */
void page_slices_continue(const struct page_slices *slices, struct message_read *read);

#endif
