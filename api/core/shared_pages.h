/* shared_pages.h - PURE: watches that have the same query for storage share one result.
 *
 * Each distinct query has a queue of readers. Only a few queries are in storage at a time, and the
 * queues whose result has arrived take turns. A result is not filtered for anybody: each reader's
 * permissions are applied when its reply is sent.
 *
 * `version` is a number that grows whenever the log of this node changes. A reader never gets a
 * result that was requested at a lower version than the one at which the reader arrived. */
#ifndef API_CORE_SHARED_PAGES_H
#define API_CORE_SHARED_PAGES_H

#include "common/hash_table.h"
#include "protocol/message.h"

enum {
    /* No query starts while results that have readers, and the largest possible results of the
     * queries in storage, exceed this. */
    SHARED_PAGES_BUSY_BYTES = 16 << 20,
    SHARED_PAGES_READING_MAX = 32, /* queries; one large value can exceed the size of a page */
    SHARED_PAGES_SMALL_BYTES = 16 << 10, /* such a result is sent even if the network is full */
    SHARED_PAGES_FIRST_READERS = 4,      /* so is any result to this many readers */
    SHARED_PAGES_IDLE_BYTES = 8 << 20,   /* of results that are kept for readers yet to come */
    /* After this time, a result is read again if the log has changed, so that the end of a long
     * queue does not get a value that has been replaced. */
    SHARED_PAGES_FRESH_MS = 1000,
    SHARED_PAGES_STORAGE_MS = 10000, /* a query without a result is sent again */
};

enum shared_page_state {
    SHARED_PAGE_DUE,     /* its query is yet to be sent */
    SHARED_PAGE_READING, /* it is in storage */
    SHARED_PAGE_READY,   /* the result is there for its first reader */
    SHARED_PAGE_IDLE,    /* it has a result, but no reader */
    SHARED_PAGE_STATES
};

struct shared_page {
    enum shared_page_state state;
    struct shared_page *previous, *next; /* in the list of that state */
    struct hash_link link;
    struct bytes query;   /* a message read_watch with the queue as its ticket */
    struct bytes readers; /* of struct page_reader; those before `served` are gone */
    size_t served;
    uint64_t uses;                      /* by all readers so far */
    uint64_t bytes_max, bytes;          /* of a result; what it counts toward its state */
    uint64_t ticket, version, since_ms; /* of the last query; when it was sent, or answered */
    struct message_watch_read result;
    /* `result` borrows these. `changes` is an array of its rows, as a reply has it. */
    struct blob *changes, *position, *hash, *error;
    struct blob *hidden; /* NULL, or `changes` without hashes; see reply_filter_watch_page */
};

struct shared_page_list {
    struct shared_page *first, *last;
    uint32_t count;
    uint64_t bytes;
};

/* Zeroed is empty. */
struct shared_pages {
    struct hash_table by_query;
    struct shared_page_list lists[SHARED_PAGE_STATES];
    uint64_t last_ticket;
    struct shared_page *served; /* of the reader that was taken last; NULL once it is removed */
    bool was_paced; /* the reader that was taken last would have waited for a full network */
};

/* Forgets all queries, results and readers. */
void shared_pages_close(struct shared_pages *pages);

/* Adds the reader `query->ticket`. Readers that cannot wait long have a queue of their own. */
void shared_pages_add(struct shared_pages *pages, const struct message_read_watch *query,
                      bool can_wait, uint64_t version);

/* Returns false if no query may be sent now. Otherwise the caller sets `applied_index` and sends
 * the message, which is valid until the next call. */
bool shared_pages_next_query(struct shared_pages *pages, uint64_t version, uint64_t now_ms,
                             struct message *query);

/* Copies the result of a query. One with an unknown ticket is ignored. */
void shared_pages_on_result(struct shared_pages *pages, const struct message_watch_read *result,
                            uint64_t now_ms);

/* Takes the next reader that may be served, and returns false if there is none. The
 * result has the ticket of the reader, and is valid until the next call. Only its first
 * reader gets its `cpu_us`. */
bool shared_pages_next_reader(struct shared_pages *pages, bool is_network_full, uint64_t version,
                              uint64_t now_ms, struct message_watch_read *result);

/* Returns `changes` or `hidden` of the page `served` if these bytes are borrowed from its end, and
 * otherwise NULL. Equal bytes at another address do not count. */
struct blob *shared_pages_lender(const struct shared_pages *pages, struct span bytes);

/* Moves the readers of all queries that allow more than `bytes` to queries with that limit. Those
 * in storage are left until their result has arrived. */
void shared_pages_shorten(struct shared_pages *pages, uint64_t bytes);

/* Frees old results, and repeats queries that storage has not answered. */
void shared_pages_expire(struct shared_pages *pages, uint64_t now_ms);

/* Call this after shared_pages_next_reader. If that page is followed by another one of a scan, adds
 * a reader with the ticket 0 for it, so that storage works while the client does. It does nothing
 * while the log is changing, because the result would be outdated before its use. */
void shared_pages_read_ahead(struct shared_pages *pages, uint64_t version);

#endif
