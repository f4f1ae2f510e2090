/* shared_pages.h - PURE: lets watches that need the same storage query share one result.
 *
 * A "page" is one distinct query, its result, and the queue of watches ("readers") that wait for
 * the result. Storage runs only a few of these queries at a time. The pages whose result has
 * arrived serve their readers in round-robin order. Results are stored unfiltered: each reader's
 * permissions are applied when its reply is sent.
 *
 * `version` is a number that grows whenever the log of this node changes. A reader gets a result
 * only if the query was sent at or after the version at which the reader arrived.
 *
 * The network is "full" when the caller has too many bytes of large replies in flight. Most readers
 * of large results must then wait, which is called "pacing". */
#ifndef API_CORE_SHARED_PAGES_H
#define API_CORE_SHARED_PAGES_H

#include "common/hash_table.h"
#include "protocol/message.h"

enum {
    /* Memory budget for the pages in use. A page with waiting readers counts with the size of its
     * result, and a page whose query is running counts with its size limit. No query starts while
     * the budget is used up. */
    SHARED_PAGES_BUSY_BYTES = 16 << 20,
    /* Maximum number of queries running in storage. The memory budget alone is not enough, because
     * one large value can make a result exceed its size limit. */
    SHARED_PAGES_READING_MAX = 32,
    /* A result up to this size is sent even if the network is full. */
    SHARED_PAGES_SMALL_BYTES = 16 << 10,
    /* The first readers of each page, up to this number, are served even if the result is large and
     * the network is full. */
    SHARED_PAGES_FIRST_READERS = 4,
    SHARED_PAGES_IDLE_BYTES = 8 << 20, /* total size of the results kept for future readers */
    /* A result older than this is read again from storage if the log has changed, so that readers
     * at the end of a long queue do not get a value that has been replaced. */
    SHARED_PAGES_FRESH_MS = 1000,
    SHARED_PAGES_STORAGE_MS = 10000, /* an unanswered query is sent again after this time */
};

enum shared_page_state {
    SHARED_PAGE_DUE,     /* the query has not been sent yet */
    SHARED_PAGE_READING, /* storage is running the query */
    SHARED_PAGE_READY,   /* the result has arrived, and readers are waiting */
    SHARED_PAGE_IDLE,    /* the page has a result, but no reader */
    SHARED_PAGE_STATES
};

struct shared_page {
    enum shared_page_state state;
    struct shared_page *previous, *next; /* links in the list for `state` */
    struct hash_link link;
    /* The encoded read_watch message, which is the page's key in `by_query`. Its ticket field
     * stores the `can_wait` argument of shared_pages_add instead of a ticket. */
    struct bytes query;
    /* Array of struct page_reader; the first `served` bytes are already consumed. */
    struct bytes readers;
    size_t served;
    uint64_t uses; /* number of readers served so far */
    /* `bytes_max` is the size limit of the result. `bytes` is the amount that this page adds to the
     * byte total of the list that it is in. */
    uint64_t bytes_max, bytes;
    /* The last query's ticket and version, and when it was sent or answered. */
    uint64_t ticket, version, since_ms;
    struct message_watch_read result;
    /* `result` points into these blobs. `changes` holds the rows as an array, encoded as in a
     * reply. */
    struct blob *changes, *position, *hash, *error;
    struct blob *hidden; /* NULL, or `changes` without hashes; see reply_filter_watch_page */
};

struct shared_page_list {
    struct shared_page *first, *last;
    uint32_t count;
    uint64_t bytes;
};

/* A zeroed struct is valid, and contains no pages. */
struct shared_pages {
    struct hash_table by_query;
    struct shared_page_list lists[SHARED_PAGE_STATES];
    uint64_t last_ticket;
    /* The page that shared_pages_next_reader served last; NULL once that page is removed. */
    struct shared_page *served;
    /* True if the last reader served is subject to pacing, that is, it would have had to wait on a
     * full network. */
    bool was_paced;
};

/* Forgets all queries, results and readers. */
void shared_pages_close(struct shared_pages *pages);

/* Queues a reader, identified by `query->ticket`, for the result of `query`. Readers that cannot
 * wait long (`can_wait` is false) are queued separately from the other readers. */
void shared_pages_add(struct shared_pages *pages, const struct message_read_watch *query,
                      bool can_wait, uint64_t version);

/* Fills in the next query, or returns false if none may be sent now. The caller sets
 * `applied_index` and sends the message, which is valid until the next call. */
bool shared_pages_next_query(struct shared_pages *pages, uint64_t version, uint64_t now_ms,
                             struct message *query);

/* Copies the result of a query. A result with an unknown ticket is ignored. */
void shared_pages_on_result(struct shared_pages *pages, const struct message_watch_read *result,
                            uint64_t now_ms);

/* Takes the next reader that may be served, and returns false if there is none. The result has the
 * ticket of the reader, and is valid until the next call. `cpu_us` is reported only to the first
 * reader of a result. */
bool shared_pages_next_reader(struct shared_pages *pages, bool is_network_full, uint64_t version,
                              uint64_t now_ms, struct message_watch_read *result);

/* Returns the blob that owns `bytes`: `pages->served->changes` or `pages->served->hidden`,
 * whichever ends at the same address as `bytes`. Returns NULL if neither does. Contents are not
 * compared. */
struct blob *shared_pages_lender(const struct shared_pages *pages, struct span bytes);

/* Reduces the page size to `bytes`: the readers of a larger page move to an equivalent query with
 * this size limit. Queries that storage is running are not changed until their result has
 * arrived. */
void shared_pages_shorten(struct shared_pages *pages, uint64_t bytes);

/* Frees old results, and repeats queries that storage has not answered. */
void shared_pages_expire(struct shared_pages *pages, uint64_t now_ms);

/* Prefetches the next page of a scan so that storage reads it while the client processes the page
 * just served. The prefetch is queued as a dummy reader with ticket 0. Call this after
 * shared_pages_next_reader. Does nothing while the log is changing, because the result would be
 * outdated before its use. */
void shared_pages_read_ahead(struct shared_pages *pages, uint64_t version);

#endif
