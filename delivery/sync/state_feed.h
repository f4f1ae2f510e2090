/* state_feed.h - follows the watch of `sync`, and stores each complete state in the local copy.
 *
 * It holds back the states of a node that is catching up, and those of an unfinished large publish.
 * What becomes of a stored state is decided in sync_rules.h. */
#ifndef DELIVERY_SYNC_STATE_FEED_H
#define DELIVERY_SYNC_STATE_FEED_H

#include "delivery/format/release_plan.h"
#include "delivery/sync/download.h"
#include "delivery/sync/marker_hold.h"
#include "delivery/sync/retry.h"
#include "delivery/sync/sync_options.h"

enum { SYNC_RUNNING = -1 }; /* the value of `exit` while there is no exit code yet */

/* Set the first five members, and zero the rest. */
struct state_feed {
    const struct sync_options *options;
    struct keepalive *keepalive;
    uint64_t give_up_ms; /* when to stop waiting for a state; 0 means never */
    int exit;            /* SYNC_RUNNING, or the exit code after a permanent error */
    struct retry open;   /* when to open the copy and the watch; the caller clears its failure */

    struct ca_watch *watch;
    struct local_copy copy;
    struct failure failure; /* the copy describes its errors here */
    struct download download;
    struct marker_hold marker;
    uint64_t id;      /* change id of the last synced event that was not held back */
    uint64_t history; /* history of the last cursor that was seen; 0 if none yet */
    struct {
        uint64_t history, id;
        struct release_fingerprint fingerprint; /* only for a directory */
    } stored;                                   /* the last synced event stored in the copy */
    uint64_t save_ms; /* when to store a cursor that has moved without a change */
    uint64_t held_id; /* change id of the last synced event of a stale node */
    uint64_t held_ms; /* since when the node has been at held_id; 0: nothing is held back */
    uint64_t hold_began_ms;
    uint64_t erase_ms;          /* when to erase old values; 0: it is not scheduled */
    uint64_t erase_rest_end_ms; /* no erase is scheduled before this time */
    bool has_erase_failed;
    struct edits edits; /* edits to the --sqlite file by other programs */
    /* The data version of the --sqlite file at the last check for edits; 0 if there was no check
     * since the file was opened. */
    uint64_t data_version;
    uint64_t compare_ms; /* the next check for edits is not before this time */
    bool must_refetch;   /* fetch all keys again as soon as the node is current */
    bool is_refetching;  /* the watch is opened without a cursor */
    uint64_t resets;     /* the number of reset events so far */
    bool is_continued;   /* this watch began at a saved download, and has had no event */
    bool is_synced;      /* this watch has had a synced event */
    bool is_current;     /* the last accepted synced event was not stale */
    bool is_resetting;   /* the watch has had a reset, and no synced event since */
    /* The first report has been flushed. Cleared when the watch is opened or reset. */
    bool is_announced;
};

/* Opens the copy and the watch, also after either has failed. */
void state_feed_open(struct state_feed *feed);
void state_feed_close(struct state_feed *feed);

/* Handles the events that have arrived. Returns true after a synced event; more may follow. */
bool state_feed_read(struct state_feed *feed);

/* Erases old private values from the copy when an erase is due, or immediately if `is_last`. Call
 * it regularly. A failure is only logged, and a later call tries again. */
void state_feed_erase(struct state_feed *feed, bool is_last);

/* Closes the copy after the error in `failure`, and schedules `open`. The watch continues until
 * then, so that the failure can be reported for its states. */
void state_feed_drop_copy(struct state_feed *feed, enum err err);

bool state_feed_has_copy(const struct state_feed *feed);

/* Returns true if the copy has a complete state, and then sets `id` to the id of that state. */
bool state_feed_use_stored(struct state_feed *feed);

/* Returns true if programs can read some state, even if it is outdated. */
bool state_feed_has_state_in_use(const struct state_feed *feed);

bool state_feed_has_timed_out(const struct state_feed *feed);

#endif
