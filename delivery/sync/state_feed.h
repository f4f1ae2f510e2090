/* state_feed.h - reads the watch events for the synced prefix, and stores them in the local copy.
 *
 * A state is the content of all keys under the prefix at one change id. The watch marks the end of
 * each state with a synced event (CA_WATCH_SYNCED). A state is held back, that is, not committed to
 * the copy, while the node is catching up or a large publish is unfinished. sync_rules.h decides
 * when a committed state is applied to the directory. */
#ifndef DELIVERY_SYNC_STATE_FEED_H
#define DELIVERY_SYNC_STATE_FEED_H

#include "delivery/format/release_plan.h"
#include "delivery/sync/download.h"
#include "delivery/sync/marker_hold.h"
#include "delivery/sync/retry.h"
#include "delivery/sync/sync_options.h"

enum {
    SYNC_RUNNING = -1, /* the value of `exit` while there is no exit code yet */
    SYNC_RENAMED = -2, /* the certificate has another name, so `sync` must start again */
};

/* To initialize a feed, set the members from `options` to `open`, and zero the rest. */
struct state_feed {
    const struct sync_options *options;
    struct keepalive *keepalive;
    uint64_t give_up_ms; /* when to stop waiting for a state; 0 means never */
    int exit;            /* SYNC_RUNNING, or the exit code after a permanent error */
    /* The schedule for reopening the local copy and the watch. The caller clears `open.failure`. */
    struct retry open;

    struct ca_watch *watch;
    struct local_copy copy;
    struct failure failure; /* the last error message of the local copy */
    struct download download;
    struct marker_hold marker;
    uint64_t id;      /* change id of the last synced event that was not held back */
    uint64_t history; /* history id from the most recent cursor, or 0 if there was none */
    struct {
        uint64_t history, id;
        struct release_fingerprint fingerprint; /* set only when syncing a directory */
    } stored;                                   /* the last synced event stored in the copy */
    /* The earliest time at which an advanced cursor is saved even though no key has changed. */
    uint64_t save_ms;
    uint64_t held_id; /* change id of the state that is held back, if held_ms is not 0 */
    /* The time at which the node reached `held_id`, or 0 if no state is being held back. */
    uint64_t held_ms;
    uint64_t hold_began_ms;
    /* When to erase replaced private values from the file, or 0 if no erase is scheduled. */
    uint64_t erase_ms;
    uint64_t erase_rest_end_ms; /* no erase is scheduled before this time */
    bool has_erase_failed;
    struct edits edits; /* edits to the --sqlite file by other programs */
    /* SQLite's data_version of the --sqlite file at the last check for edits; 0 if there was no
     * check since the file was opened. */
    uint64_t data_version;
    uint64_t compare_ms; /* the earliest time for the next check for edits */
    bool must_refetch;   /* fetch all keys again as soon as the node is current */
    bool is_refetching;  /* the watch is opened without a cursor, to fetch all keys again */
    uint64_t resets;     /* the number of reset events so far */
    /* The watch resumes a saved download (download.h), and has not delivered an event yet. */
    bool is_continued;
    bool is_synced;    /* this watch has had a synced event */
    bool is_current;   /* the last accepted synced event came from a node that was up to date */
    bool is_resetting; /* the watch has had a reset, and no synced event since */
    /* This machine's first status report has been sent to the cluster. Cleared when the watch is
     * opened or reset. */
    bool is_announced;
};

/* Opens the local copy and the watch, or reopens them after a failure. */
void state_feed_open(struct state_feed *feed);
void state_feed_close(struct state_feed *feed);

/* Handles the events that have arrived, up to the first synced event. Returns true if it stopped at
 * a synced event, in which case more events may be waiting. */
bool state_feed_read(struct state_feed *feed);

/* Erases old private values from the copy when an erase is due, or immediately if `is_last` says
 * that this is the last call before exit. Call this function regularly. A failure is only logged,
 * and a later call tries again. */
void state_feed_erase(struct state_feed *feed, bool is_last);

/* Closes the local copy after the error `err`, whose message is in `feed->failure`, and schedules
 * an attempt to reopen it. The watch stays open in the meantime, so that `sync` can report to the
 * cluster that it cannot apply the changes it receives. A permanent error sets `feed->exit`. */
void state_feed_drop_copy(struct state_feed *feed, enum err err);

bool state_feed_has_copy(const struct state_feed *feed);

/* Returns true if the copy has a complete state, and then sets `feed->id` to the change id of that
 * state. */
bool state_feed_use_stored(struct state_feed *feed);

/* Returns true if the synced directory or SQLite file is available to applications, even if its
 * content is outdated. */
bool state_feed_has_state_in_use(const struct state_feed *feed);

bool state_feed_has_timed_out(const struct state_feed *feed);

#endif
