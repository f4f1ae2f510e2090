/* watch.h - a watch: takes one step after the other, and turns each page into events. */
#ifndef CLIENT_C_WATCH_WATCH_H
#define CLIENT_C_WATCH_WATCH_H

#include "client/c/watch/watch_report.h"
#include "client/c/watch/watch_step.h"

/* The events of one step that have not been returned yet. */
struct watch_events {
    struct ca_page *page; /* NULL: there is no such step */
    uint32_t next_row;
    bool reset, synced, stale;
    uint64_t id;
    struct watch_place place; /* after them; empty if more pages belong to the same group */
};

struct ca_watch {
    struct ca_watch *next; /* of the same handle */
    struct ca *ca;
    char prefix[CHANGE_KEY_MAX + 1];
    struct watch_step step;
    struct client_request *request;
    /* The pages that `events` has yet to take, as struct received_page. The last one is that of
     * `step`. */
    struct bytes received;
    struct watch_events events;
    struct ca_watch_event event; /* borrowed by the caller */
    uint64_t pause_ms;           /* no request is sent before this time */
    bool was_denied;             /* the last request */
    struct ca_error error;       /* that ended the watch */
    bool has_reported_error;
    struct watch_report *report;                           /* NULL unless it is a named consumer */
    void (*tick)(struct ca_watch *watch, uint64_t now_ms); /* of the report; may be NULL */
    uint64_t tick_due_ms;                                  /* when that has work next */
    watch_value_of *value_of;                              /* NULL: it takes no patches */
    void *value_owner;
    bool needs_whole_page; /* a patch in the next page did not fit */
};

static inline bool watch_needs_request(const struct ca_watch *watch, uint64_t now_ms)
{
    return watch->request == NULL && watch->received.size == 0 && watch->error.code == CA_OK &&
           now_ms >= watch->pause_ms;
}

static inline bool watch_has_event(const struct watch_events *events)
{
    return events->page != NULL &&
           (events->reset || events->synced || events->next_row < ca_page_count(events->page));
}

/* Returns true if ca_watch_next has something to return or a request to send. */
static inline bool watch_is_due(const struct ca_watch *watch, uint64_t now_ms)
{
    return watch_has_event(&watch->events) || watch->received.size > 0 ||
           watch_needs_request(watch, now_ms) ||
           (watch->error.code != CA_OK && !watch->has_reported_error);
}

#endif
