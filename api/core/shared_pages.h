/* shared_pages.h - PURE: lets watches that need the same storage query share one result.
 *
 * A "page" is one distinct query, its result, and the queue of watches ("readers") that wait for
 * the result. Storage runs only a few of these queries at a time. The pages whose result has
 * arrived serve their readers in round-robin order. Results are stored unfiltered: each reader's
 * permissions are applied when its reply is sent.
 *
 * `version` is a number that grows whenever the log of this node changes. A reader never gets a
 * result that was requested at a lower version than the one at which the reader arrived. */
#ifndef API_CORE_SHARED_PAGES_H
#define API_CORE_SHARED_PAGES_H

#include "common/hash_table.h"
#include "protocol/message.h"

enum {
    /* Memory budget for the results that have readers plus the largest possible results of the
     * queries in storage. No query starts while the budget is used up. */
    SHARED_PAGES_BUSY_BYTES = 16 << 20,
    /* Maximum number of queries running in storage. The memory budget alone is not enough, because
     * one large value can make a result exceed its size limit. */
    SHARED_PAGES_READING_MAX = 32,
    /* A result up to this size is sent even if the network is full. */
    SHARED_PAGES_SMALL_BYTES = 16 << 10,
    /* This many readers of a page get a result of any size even if the network is full. */
    SHARED_PAGES_FIRST_READERS = 4,
    SHARED_PAGES_IDLE_BYTES = 8 << 20, /* total size of the results kept for future readers */
    /* After this time, a result is read again if the log has changed, so that readers at the end of
     * a long queue do not get a value that has been replaced. */
    SHARED_PAGES_FRESH_MS = 1000,
    SHARED_PAGES_STORAGE_MS = 10000, /* an unanswered query is sent again after this time */
};

enum shared_page_state {
    SHARED_PAGE_DUE,     /* the query has not been sent yet */
    SHARED_PAGE_READING, /* the query is in storage */
    SHARED_PAGE_READY,   /* the result has arrived, and readers are waiting */
    SHARED_PAGE_IDLE,    /* the page has a result, but no reader */
    SHARED_PAGE_STATES
};

struct shared_page {
    enum shared_page_state state;
    struct shared_page *previous, *next; /* links in the list for `state` */
    struct hash_link link;
    struct bytes query; /* an encoded read_watch message, whose ticket field holds `can_wait` */
    /* Array of struct page_reader; the first `served` bytes are already consumed. */
    struct bytes readers;
    size_t served;
    uint64_t uses; /* number of readers served so far */
    /* `bytes_max` is the size limit of the result. `bytes` is this page's share of `bytes` in its
     * shared_page_list. */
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

/* Zeroed is empty. */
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
 * this size limit. Queries that are in storage are left alone until their result has arrived. */
void shared_pages_shorten(struct shared_pages *pages, uint64_t bytes);

/* Frees old results, and repeats queries that storage has not answered. */
void shared_pages_expire(struct shared_pages *pages, uint64_t now_ms);

/* Prefetches the next page of a scan by adding a reader with ticket 0, so that storage reads it
 * while the client processes the page just served. Call this after shared_pages_next_reader. Does
 * nothing while the log is changing, because the result would be outdated before its use. */
void shared_pages_read_ahead(struct shared_pages *pages, uint64_t version);

#endif
