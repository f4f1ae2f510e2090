/* watch.h - a watch, which requests one page after another and turns each page into events. */
#ifndef CLIENT_C_WATCH_WATCH_H
#define CLIENT_C_WATCH_WATCH_H

#include "client/c/watch/watch_report.h"
#include "client/c/watch/watch_step.h"

/* The events of one page that have not been returned yet. */
struct watch_events {
    struct ca_page *page; /* NULL if there is no current page */
    uint32_t next_row;
    bool reset, synced, stale;
    uint64_t id;
    /* The position after these events. Empty if more received pages are queued after this one. */
    struct watch_place place;
};

struct ca_watch {
    struct ca_watch *next; /* the next watch of the same handle */
    struct ca *ca;
    char prefix[CHANGE_KEY_MAX + 1];
    struct watch_step step;
    struct client_request *request;
    /* The queue of pages that have not been moved to `events` yet, as struct received_page. `step`
     * holds the state after the last page in the queue. */
    struct bytes received;
    struct watch_events events;
    struct ca_watch_event event; /* the last event returned; the caller borrows it */
    uint64_t pause_ms;           /* no request is sent before this time */
    bool was_denied;             /* the last request was denied */
    struct ca_error error;       /* the error that ended the watch */
    bool has_reported_error;
    /* Reports the program's progress to the cluster. NULL if the watch has no consumer name. */
    struct watch_report *report;
    /* Runs the timers of `report`; may be NULL. */
    void (*tick)(struct ca_watch *watch, uint64_t now_ms);
    uint64_t tick_due_ms; /* when `tick` is next due */
    /* Looks up the current value of a key, to which a patch is applied. NULL if the watch does not
     * accept patches. */
    watch_value_of *value_of;
    void *value_owner;
    /* A patch could not be applied, so the next page is requested without patches. */
    bool needs_whole_page;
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
