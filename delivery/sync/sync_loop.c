#include "delivery/sync/sync_loop.h"

#include "client/private.h"
#include "client/program/exit_code.h"
#include "client/program/print_text.h"
#include "client/program/stop_signal.h"
#include "delivery/sync/audit.h"
#include "delivery/sync/download.h"
#include "delivery/sync/file_times.h"
#include "delivery/sync/marker_hold.h"
#include "delivery/sync/trial.h"
#include "common/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum {
    RETRY_MIN_MS = 1000,
    RETRY_MAX_MS = 30000,
    CURSOR_SAVE_MS = 60000, /* while no key changes */
    CATCH_UP_MAX_MS = 200,
    STALE_QUIET_MS = 10000,   /* a stale node that stands still for this long is not catching up */
    HOLD_MAX_MS = 60000,      /* nor is one that stays stale for this long */
    OFFLINE_RENDER_MS = 3000, /* without a state by then, a start renders the stored one */
    ANNOUNCE_WAIT_MS = 1000,
    EXPIRY_WARNING_MS = 86400000,
    REPORT_WAIT_MS = 5000,
    STOP_REPORT_WAIT_MS = 1500,
    WAIT_MAX_MS = 1000,
    HOLD_POLL_MS = 100,
    FLUSH_MS = 500, /* while a command runs */
    LEAD_MAX_S = 3600,
    RUNNING = -1, /* instead of an exit code */
};

/* A step that is attempted until it succeeds. */
struct task {
    uint64_t due_ms; /* 0: it is not scheduled */
    uint64_t pause_ms;
    bool is_retry;          /* it has already been attempted for this state */
    bool is_rejected;       /* it has failed because of the state or a command, not of the system */
    struct failure failure; /* of the last attempt */
};

struct sync_loop {
    const struct sync_options *options;
    struct ca_watch *watch;
    struct local_copy copy;
    struct download download;
    struct keepalive keepalive;
    struct audit audit;
    struct trial trial;
    struct trial_facts facts; /* its state is kept current; the rest is set for each step */
    struct failure failure;   /* written by the step that is running */
    /* After an error of the local copy, `restart` opens it and the watch again. */
    struct task restart, update, reload;
    uint64_t prune_ms, save_ms, warn_ms, give_up_ms, flush_ms;
    uint64_t rest_end_ms; /* until then, the directory is neither updated nor reloaded */
    uint64_t id;          /* of the last synced event that was not held back */
    uint64_t held_id;     /* of the last one that was */
    uint64_t held_ms;     /* since when the node has been at held_id; 0: nothing is held back */
    uint64_t hold_began_ms;
    uint64_t history; /* of the last cursor that was seen; 0: none yet */
    struct marker_hold marker;
    bool is_continued;  /* this watch began at a saved download, and has had no event */
    bool is_synced;     /* this watch has had a synced event */
    bool is_current;    /* and it was not stale */
    bool has_announced; /* since the watch was opened or reset */
    bool has_reverted;  /* and the reload or the health run after that is not over */
    uint64_t busy_ms;   /* spent on updates and reloads since the watch last ran out of events */
    int exit;
};

/* ---- tasks ----------------------------------------------------------------------------------- */

static bool has_failed(const struct task *task)
{
    return task->failure.text[0] != '\0';
}

static uint64_t start_ms(const struct sync_loop *loop, const struct task *task)
{
    if (task->due_ms == 0)
        return UINT64_MAX;
    if (task == &loop->restart)
        return task->due_ms;
    if (!trial_rules_allows_update(&loop->trial.rules, &loop->facts))
        return UINT64_MAX;
    return max_u64(task->due_ms, loop->rest_end_ms);
}

static bool is_due(const struct sync_loop *loop, const struct task *task)
{
    return start_ms(loop, task) <= clock_now_ms();
}

static void retry_later(struct sync_loop *loop, struct task *task)
{
    task->failure = loop->failure;
    task->is_retry = true;
    task->pause_ms = min_u64(max_u64(2 * task->pause_ms, RETRY_MIN_MS), RETRY_MAX_MS);
    task->due_ms = clock_now_ms() + task->pause_ms;
    char change[64] = "";
    if (task->is_rejected)
        snprintf(change, sizeof change, "change %" PRIu64 " was not applied: ", loop->id);
    if (loop->options->once)
        print_stderr("sync: %s%s", change, task->failure.text);
    else
        print_stderr("sync: %s%s; retrying in %" PRIu64 " s", change, task->failure.text,
                     task->pause_ms / 1000);
}

/* ---- the local copy -------------------------------------------------------------------------- */

static bool has_copy(const struct sync_loop *loop)
{
    return loop->copy.database.db != NULL;
}

/* The watch continues until its next synced event, so that the failure can be reported for it. */
static void drop_copy(struct sync_loop *loop, enum err err)
{
    const struct local_copy_options *options = &loop->options->copy;
    bool is_invalid = err == ERR_CORRUPT || err == ERR_DENIED || err == ERR_VERSION;
    if (has_copy(loop) && err == ERR_IO) /* the next attempt may need its space */
        download_remove(&loop->download, loop->options->state);
    local_copy_close(&loop->copy);
    loop->update.due_ms = 0;
    loop->marker = (struct marker_hold){0};
    if (is_invalid && options->is_private)
        local_copy_remove(options->path);
    if (is_invalid && !options->is_private) {
        print_stderr("sync: %s%s", loop->failure.text,
                     err == ERR_CORRUPT ? "; remove the file to start over" : "");
        loop->exit = EXIT_REFUSED;
        return;
    }
    retry_later(loop, &loop->restart);
    if (loop->options->once && !is_invalid && err != ERR_BUSY)
        loop->exit = EXIT_SYSTEM;
}

static enum err open_with_download(struct sync_loop *loop, struct watch_place *place)
{
    TRY(local_copy_open(&loop->copy, &loop->options->copy, &loop->failure));
    if (download_load(&loop->download, &loop->copy, place))
        return ERR_NONE;
    local_copy_close(&loop->copy);
    return local_copy_open(&loop->copy, &loop->options->copy, &loop->failure);
}

static enum err open_copy(struct sync_loop *loop, struct watch_place *place)
{
    struct state_dir *state = loop->options->state;
    enum err err = state_dir_is_intact(state) ? ERR_NONE : state_dir_open(state, &loop->failure);
    if (err == ERR_LOCKED || err == ERR_DENIED) {
        print_stderr("sync: %s", loop->failure.text);
        loop->exit = EXIT_REFUSED;
        return err;
    }
    if (err == ERR_NONE)
        err = open_with_download(loop, place);
    if (err != ERR_NONE)
        drop_copy(loop, err);
    return err;
}

/* The other inputs of the render command may have changed, even if the cluster is unreachable. */
static void schedule_offline_render(struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    struct cursor cursor;
    if (directory == NULL || directory->render.command == NULL ||
        cursor_parse(SPAN_TEXT(loop->copy.cursor), &cursor) != ERR_NONE)
        return;
    loop->id = cursor.id;
    loop->update.due_ms = clock_now_ms() + OFFLINE_RENDER_MS;
    loop->update.is_retry = true;
}

static void restart(struct sync_loop *loop)
{
    struct ca_watch_options watch = loop->options->watch;
    struct watch_place place = {0};
    loop->restart.due_ms = 0;
    enum err err = open_copy(loop, &place);
    if (loop->exit != RUNNING || (err != ERR_NONE && loop->watch != NULL))
        return;
    ca_watch_close(loop->watch);
    loop->is_synced = loop->is_current = loop->has_announced = false;
    loop->held_ms = 0;
    schedule_offline_render(loop);
    watch.cursor = loop->copy.cursor[0] != '\0' ? loop->copy.cursor : NULL;
    loop->is_continued = loop->copy.has_staged;
    if (ca_watch_open(loop->options->ca, &watch, &loop->watch) != CA_OK)
        loop->exit = loop->options->report_error(ca_last_error(loop->options->ca));
    else if (loop->is_continued)
        watch_place_set(loop->watch, &place);
}

/* The saved position may be of another cluster. */
static void restart_without_download(struct sync_loop *loop)
{
    download_remove(&loop->download, loop->options->state);
    local_copy_close(&loop->copy);
    loop->update.due_ms = 0;
    loop->restart.due_ms = clock_now_ms();
}

static void save_download(struct sync_loop *loop)
{
    struct watch_place place;
    if (!has_copy(loop) || !download_is_due(&loop->download) ||
        !watch_place_get(loop->watch, &place))
        return;
    keepalive_set(&loop->keepalive, true);
    enum err err = download_save(&loop->download, &loop->copy, &place);
    keepalive_set(&loop->keepalive, false);
    if (err != ERR_NONE)
        drop_copy(loop, err);
}

static bool has_timed_out(const struct sync_loop *loop)
{
    return loop->give_up_ms != 0 &&
           clock_now_ms() >= loop->give_up_ms + history_survey_delay_ms(loop->options->ca);
}

static enum err commit(struct sync_loop *loop, const char *cursor)
{
    for (bool is_first = true;; is_first = false) {
        keepalive_set(&loop->keepalive, true);
        enum err err = local_copy_commit(&loop->copy, cursor);
        keepalive_set(&loop->keepalive, false);
        if (err != ERR_BUSY || !has_copy(loop) || stop_signal_received() || has_timed_out(loop))
            return err;
        if (is_first)
            print_stderr("sync: waiting for a reader of %s to end its transaction",
                         loop->options->copy.path);
        stop_signal_wait(-1, RETRY_MIN_MS);
        ca_poll(loop->options->ca, 0);
        (void)ca_watch_flush(loop->watch, 0); /* or the name may expire */
    }
}

/* An event that has waited for a slow command may be followed by newer ones, which belong in the
 * same version. */
static void schedule_update(struct sync_loop *loop)
{
    if (loop->update.due_ms == 0 || loop->update.is_retry)
        loop->update.due_ms = clock_now_ms() + min_u64(loop->busy_ms / 10, CATCH_UP_MAX_MS);
    loop->update.is_retry = false;
    loop->update.pause_ms = 0;
}

static enum err note_state(struct sync_loop *loop, const struct ca_watch_event *event)
{
    struct cursor cursor;
    uint64_t highest_id;
    if (loop->options->directory == NULL || loop->options->directory->health.command == NULL ||
        cursor_parse(SPAN_TEXT(event->cursor), &cursor) != ERR_NONE)
        return ERR_NONE;
    TRY(sqlite_file_number(&loop->copy.database, "SELECT max(id) FROM changes", &highest_id));
    loop->facts.history = cursor.history;
    loop->facts.id = event->id;
    loop->facts.fingerprint = (struct trial_fingerprint){loop->copy.rows, highest_id};
    return ERR_NONE;
}

static enum err store_state(struct sync_loop *loop, const struct ca_watch_event *event)
{
    bool is_new = loop->copy.has_staged || !loop->is_synced;
    bool has_moved = strcmp(loop->copy.cursor, event->cursor) != 0;
    TRY(local_copy_check_files(&loop->copy));
    if (loop->copy.has_staged || (has_moved && (is_new || clock_now_ms() >= loop->save_ms))) {
        TRY(commit(loop, event->cursor));
        download_remove(&loop->download, loop->options->state);
        loop->save_ms = clock_now_ms() + CURSOR_SAVE_MS;
    }
    if (loop->options->directory == NULL)
        loop->restart = (struct task){0};
    else if (is_new ||
             (!has_failed(&loop->update) && !directory_is_intact(loop->options->directory)))
        schedule_update(loop);
    return note_state(loop, event);
}

/* ---- the directory --------------------------------------------------------------------------- */

static void look_at_directory(struct sync_loop *loop)
{
    bool is_in_trial = trial_release(&loop->trial) != SYNC_RELEASE_NONE;
    bool is_loaded = loop->reload.due_ms == 0 &&
                     !(is_in_trial && directory_needs_reload(loop->options->directory));
    audit_see(&loop->audit, is_loaded, is_in_trial);
    if (is_loaded && !loop->audit.rules.is_verifying)
        loop->has_reverted = false;
}

/* Each switch takes a new second for its files, so their times could run away from the clock. */
static void begin_rest(struct sync_loop *loop)
{
    bool is_ahead = file_times_lead_s(loop->options->state) > LEAD_MAX_S;
    loop->rest_end_ms = clock_now_ms() + max_u64(loop->options->interval_ms, is_ahead ? 1000 : 0);
}

static void schedule_reload(struct sync_loop *loop)
{
    loop->reload = (struct task){0};
    if (directory_needs_reload(loop->options->directory))
        loop->reload.due_ms = clock_now_ms();
}

static void update_directory(struct sync_loop *loop)
{
    struct directory *directory = loop->options->directory;
    const struct version before = directory->live;
    enum err err = directory_update(directory, &loop->copy, loop->id, &loop->failure);
    if (strcmp(directory->live.path, before.path) != 0) {
        credentials_read_again(loop->options->ca); /* the version may contain them */
        schedule_reload(loop);
        if (directory->reload.command == NULL)
            begin_rest(loop);
    }
    if (loop->copy.database.has_failed) {
        drop_copy(loop, err);
        return;
    }
    loop->restart = (struct task){0};
    if (err == ERR_NONE) {
        loop->update = (struct task){0};
    } else if (err == ERR_CONFIG) {
        loop->update = (struct task){.failure = loop->failure, .is_rejected = true};
        print_stderr("sync: change %" PRIu64 " was not applied: %s", loop->id, loop->failure.text);
    } else if (err != ERR_ABORTED) {
        loop->update.is_rejected = err == ERR_REJECTED;
        retry_later(loop, &loop->update);
    }
}

static void reload(struct sync_loop *loop)
{
    look_at_directory(loop); /* a crash during the reload must not hide the change */
    enum err err = directory_reload(loop->options->directory, &loop->failure);
    begin_rest(loop);
    if (err == ERR_NONE)
        loop->reload = (struct task){0};
    else if (err != ERR_ABORTED)
        retry_later(loop, &loop->reload);
}

static void prune(struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    keepalive_set(&loop->keepalive, true);
    uint64_t wait_ms = version_set_prune(directory->state, directory->keep_s);
    keepalive_set(&loop->keepalive, false);
    loop->prune_ms = clock_now_ms() + wait_ms;
}

/* ---- reports --------------------------------------------------------------------------------- */

static const struct task *failed_task(const struct sync_loop *loop)
{
    if (has_failed(&loop->restart))
        return &loop->restart;
    if (has_failed(&loop->update))
        return &loop->update;
    return has_failed(&loop->reload) ? &loop->reload : NULL;
}

/* Returns true while the outcome for the last synced event is not known. */
static bool is_pending(const struct sync_loop *loop)
{
    return !loop->is_synced || loop->held_ms != 0 ||
           (loop->update.due_ms != 0 && !loop->update.is_retry) ||
           (loop->reload.due_ms != 0 && !loop->reload.is_retry);
}

/* Returns the id of the files that are live but not reloaded, or 0. */
static uint64_t unloaded_id(const struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    return directory != NULL && directory_needs_reload(directory) ? directory->live.id : 0;
}

/* A rollout must know of this machine before its first version takes a long time. */
static void finish_announcement(struct sync_loop *loop)
{
    if (loop->has_announced || !loop->is_synced)
        return;
    loop->has_announced = true;
    (void)ca_watch_flush(loop->watch, ANNOUNCE_WAIT_MS);
}

static bool has_state_in_use(const struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    return directory != NULL ? access(directory->state->target, F_OK) == 0 : !loop->copy.is_draft;
}

static void finish_once(struct sync_loop *loop, const struct task *failed)
{
    if (!loop->options->once || !loop->is_current || !has_copy(loop))
        return;
    bool is_system_error = failed == &loop->update && !failed->is_rejected;
    loop->exit = failed == NULL ? EXIT_OK : is_system_error ? EXIT_SYSTEM : EXIT_REFUSED;
}

/* Passes the flags to the library, and returns the status. It borrows from `certificate`. */
static struct sync_status set_status(struct sync_loop *loop,
                                     char certificate[CREDENTIALS_REJECTION_MAX])
{
    look_at_directory(loop);
    const struct task *failed = failed_task(loop);
    const struct audit_rules *audit = &loop->audit.rules;
    enum sync_release release = trial_release(&loop->trial);
    const struct sync_status status = sync_status_of(&(struct sync_observation){
        .is_once = loop->options->once,
        .is_pending = is_pending(loop),
        .is_behind_marker = loop->marker.since_ms != 0,
        .overdue = loop->marker.overdue.text[0] != '\0' ? loop->marker.overdue.text : NULL,
        .failure = failed != NULL ? failed->failure.text : NULL,
        .certificate = credentials_rejection(loop->options->ca, certificate) ? certificate : NULL,
        .is_verifying = audit->is_verifying,
        .health = &audit->shown_health,
        .edits = &audit->shown_edits,
        .release =
            release == SYNC_RELEASE_NONE && loop->has_reverted ? SYNC_RELEASE_REVERTED : release,
        .release_id = loop->trial.rules.joined.release});
    if (loop->watch != NULL)
        ca_watch_set_status(loop->watch, status.flags,
                            status.detail[0] != '\0' ? status.detail : NULL);
    return status;
}

/* Unlike an answer, the flags may be reported in the middle of a state or a step. */
static void report_flags(struct sync_loop *loop)
{
    char certificate[CREDENTIALS_REJECTION_MAX];
    (void)set_status(loop, certificate);
}

static void report(struct sync_loop *loop)
{
    char certificate[CREDENTIALS_REJECTION_MAX];
    const struct task *failed = failed_task(loop);
    const struct sync_status status = set_status(loop, certificate);
    if (status.answer == SYNC_FAIL)
        ca_watch_fail_live(loop->watch, status.failure, unloaded_id(loop));
    if (status.answer == SYNC_ACKNOWLEDGE)
        ca_watch_ack(loop->watch);
    if (is_pending(loop))
        return;
    if (loop->marker.overdue.text[0] != '\0')
        loop->exit = loop->options->once ? EXIT_REFUSED : loop->exit;
    else if (loop->marker.since_ms == 0 ||
             (loop->marker.began_empty && (failed != NULL || has_state_in_use(loop))))
        finish_once(loop, failed);
}

/* The hook_poll of every command. */
static bool poll_command(void *owner)
{
    struct sync_loop *loop = owner;
    trial_poll(&loop->trial);
    report_flags(loop);
    if (loop->watch != NULL && clock_now_ms() >= loop->flush_ms) {
        (void)ca_watch_flush(loop->watch, 0);
        loop->flush_ms = clock_now_ms() + FLUSH_MS;
    }
    return true;
}

/* ---- staged releases ------------------------------------------------------------------------- */

/* The service must not keep running a candidate, so neither --min-interval nor the first stop
 * signal delays this reload. */
static void reload_after_trial(struct sync_loop *loop)
{
    struct directory *directory = loop->options->directory;
    schedule_reload(loop);
    directory->ignored_stops = stop_signal_received() ? stop_signal_count() : 1;
    if (loop->reload.due_ms != 0)
        reload(loop);
    directory->ignored_stops = 0;
}

static void note_troubles(struct sync_loop *loop)
{
    const struct task *failed = failed_task(loop);
    const struct health *health = &loop->audit.rules.health;
    loop->facts.update_error = failed != NULL ? failed->failure.text : NULL;
    loop->facts.is_reverting = loop->has_reverted;
    loop->facts.health_error = health->state >= HEALTH_FAILED ? health->reason : NULL;
}

/* Returns false if no step was due. */
static bool advance_trial(struct sync_loop *loop)
{
    struct trial_facts *facts = &loop->facts;
    bool has_followed = loop->trial.rules.phase == PHASE_FOLLOWED;
    facts->now_ms = clock_now_ms();
    facts->is_live = has_copy(loop) && !loop->copy.has_staged && loop->marker.since_ms == 0 &&
                     !is_pending(loop) && failed_task(loop) == NULL;
    facts->rest_end_ms = loop->rest_end_ms;
    facts->is_stopping = loop->exit != RUNNING || stop_signal_received();
    facts->signs_off = loop->options->watch.expire_s > 0 && stop_signal_received();
    note_troubles(loop);
    enum trial_step step = trial_advance(&loop->trial, facts);
    if (step == STEP_WAIT)
        return false;
    if (loop->copy.database.has_failed)
        drop_copy(loop, ERR_IO);
    if (loop->trial.shows_health)
        audit_rules_note_trial(&loop->audit.rules, loop->trial.has_succeeded, clock_now_ms());
    if (step == STEP_SWITCH || step == STEP_FOLLOW || step == STEP_REVERT)
        credentials_read_again(loop->options->ca);
    if (step == STEP_BUILD)
        report(loop);
    if (step == STEP_SWITCH)
        begin_rest(loop);
    if (step == STEP_FOLLOW && loop->trial.rules.phase == PHASE_FOLLOWED)
        loop->update = (struct task){0};
    if ((step != STEP_KEEP && step != STEP_REVERT) || loop->trial.rules.phase == PHASE_TRYING) {
        report_flags(loop);
        return true;
    }
    loop->has_reverted = step == STEP_REVERT;
    reload_after_trial(loop);
    if (has_copy(loop) && loop->is_synced && !has_followed) {
        loop->copy.all_changed = true;
        schedule_update(loop);
    }
    report(loop);
    return true;
}

static void finish_trial(struct sync_loop *loop)
{
    while (advance_trial(loop))
        continue;
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* A node that is catching up passes through states that the cluster has already replaced, such as
 * a bad value before its rollback. Their changes stay staged, and become part of a later state. */
static bool holds_back(struct sync_loop *loop, const struct ca_watch_event *event)
{
    uint64_t now_ms = clock_now_ms();
    if (loop->held_ms == 0)
        loop->hold_began_ms = now_ms;
    if (loop->held_ms == 0 || event->id != loop->held_id)
        loop->held_ms = now_ms;
    loop->held_id = event->id;
    if (!event->stale || !loop->copy.has_staged || now_ms >= loop->held_ms + STALE_QUIET_MS ||
        now_ms >= loop->hold_began_ms + HOLD_MAX_MS || !has_state_in_use(loop))
        loop->held_ms = 0;
    return loop->held_ms != 0;
}

/* The stored state is complete, so it can replace a directory that is missing. */
static void use_stored_state(struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    struct cursor cursor;
    if (cursor_parse(SPAN_TEXT(loop->copy.cursor), &cursor) != ERR_NONE)
        return;
    loop->id = cursor.id;
    if (directory == NULL)
        loop->restart = (struct task){0};
    else if (!has_failed(&loop->update) && !directory_is_intact(directory))
        schedule_update(loop);
}

static bool is_behind_marker(struct sync_loop *loop, const struct ca_watch_event *event)
{
    bool has_rewound = false;
    enum err err = marker_hold_check(&loop->marker, &loop->copy, loop->options->ca, event,
                                     has_state_in_use(loop), &has_rewound);
    if (has_rewound || err == ERR_ABORTED) {
        local_copy_close(&loop->copy);
        loop->restart.due_ms = clock_now_ms();
        return true;
    }
    if (err != ERR_NONE)
        drop_copy(loop, err);
    if (loop->marker.since_ms == 0)
        return false;
    use_stored_state(loop);
    loop->is_synced = true;
    loop->is_current = !event->stale;
    report(loop);
    return true;
}

/* Without an explanation, a restore looks like a step backwards. `text` may be empty. */
static void note_history(struct sync_loop *loop, const char *text)
{
    struct cursor cursor;
    if (cursor_parse(SPAN_TEXT(text), &cursor) != ERR_NONE)
        return;
    if (loop->history != 0 && loop->history != cursor.history)
        print_stderr("sync: the cluster was restored, and may have returned to an earlier state");
    loop->history = cursor.history;
}

/* Servers that have lost all their data create a new cluster, which only a machine with a stored
 * state can tell from the old one. */
static void warn_of_empty_cluster(const struct sync_loop *loop, const struct ca_watch_event *event)
{
    if (event->id == 0 && !event->stale && !loop->is_synced)
        print_stderr("sync: warning: the cluster is new and empty, so this machine has no files; "
                     "if the cluster should have data, run `changeagent doctor`");
}

static void on_event(struct sync_loop *loop, const struct ca_watch_event *event)
{
    bool is_synced = event->kind == CA_WATCH_SYNCED;
    enum err err = ERR_NONE;
    if (loop->history == 0)
        note_history(loop, loop->copy.cursor);
    if (is_synced)
        note_history(loop, event->cursor);
    if (is_synced)
        warn_of_empty_cluster(loop, event);
    if (event->kind == CA_WATCH_RESET)
        loop->has_announced = false;
    if (is_synced && (holds_back(loop, event) || (has_copy(loop) && is_behind_marker(loop, event))))
        return;
    if (has_copy(loop))
        err = is_synced ? store_state(loop, event) : local_copy_stage(&loop->copy, event);
    if (err != ERR_NONE)
        drop_copy(loop, err);
    if (!is_synced && has_copy(loop))
        download_note(&loop->download, &loop->copy, event);
    if (!is_synced)
        return;
    loop->id = event->id;
    loop->is_synced = true;
    loop->is_current = !event->stale;
    report(loop);
}

static int watch_failed(const struct sync_loop *loop)
{
    const struct ca_error *error = ca_last_error(loop->options->ca);
    int exit = loop->options->report_error(error);
    if (strcmp(error->name, "E_HISTORY") == 0 || strcmp(error->name, "E_AHEAD") == 0)
        print_stderr("sync: check the endpoints. If all nodes have lost their data, restore a "
                     "backup. To start over with this cluster, remove %s",
                     loop->options->copy.path);
    return exit;
}

static bool has_new_work(const struct sync_loop *loop, const struct task *task)
{
    return task->due_ms != 0 && !task->is_retry &&
           start_ms(loop, task) <= clock_now_ms() + CATCH_UP_MAX_MS;
}

/* Only the last state that was read can be acknowledged. If states kept arriving before the health
 * run, none would ever be. */
static bool holds_states(const struct sync_loop *loop)
{
    const struct audit_rules *audit = &loop->audit.rules;
    uint64_t now_ms = clock_now_ms();
    return audit->is_verifying && !audit->facts.is_in_trial && !is_pending(loop) &&
           !loop->copy.has_staged && failed_task(loop) == NULL &&
           (now_ms < loop->rest_end_ms || audit_rules_holds_states(audit, now_ms));
}

/* Handles one event of the prefix. Returns NULL if there is none. */
static const struct ca_watch_event *read_event(struct sync_loop *loop)
{
    const struct ca_watch_event *event;
    enum ca_code code = holds_states(loop) ? CA_AGAIN : ca_watch_next(loop->watch, 0, &event);
    if (code == CA_OK) {
        loop->is_continued = false;
        on_event(loop, event);
        save_download(loop);
        return event;
    }
    if (code != CA_AGAIN && loop->is_continued)
        restart_without_download(loop);
    else if (code != CA_AGAIN)
        loop->exit = watch_failed(loop);
    return NULL;
}

/* The hook_poll of a health run outside a trial, which gives way to a new state or plan. */
static bool poll_audit(void *owner)
{
    struct sync_loop *loop = owner;
    for (const struct ca_watch_event *event; (event = read_event(loop)) != NULL;)
        if (event->kind != CA_WATCH_SYNCED || has_new_work(loop, &loop->restart))
            return false;
    return poll_command(loop) && loop->exit == RUNNING && !has_new_work(loop, &loop->update) &&
           !loop->trial.has_new_plan && clock_now_ms() < loop->trial.rules.due_ms;
}

/* Returns false if no step was due. */
static bool advance_audit(struct sync_loop *loop)
{
    report_flags(loop);
    if (has_new_work(loop, &loop->update) ||
        !audit_advance(&loop->audit, (struct hook_poll){poll_audit, loop}))
        return false;
    report(loop);
    return true;
}

static void wait_for_work(struct sync_loop *loop)
{
    const struct task *tasks[] = {&loop->restart, &loop->update, &loop->reload};
    uint64_t now_ms = clock_now_ms();
    uint64_t end_ms = now_ms + min_u64(ca_wait_ms(loop->options->ca), WAIT_MAX_MS);
    for (size_t i = 0; i < COUNT_OF(tasks); i++)
        end_ms = min_u64(end_ms, max_u64(start_ms(loop, tasks[i]), now_ms));
    end_ms = min_u64(end_ms, max_u64(loop->trial.rules.due_ms, now_ms));
    if (!has_new_work(loop, &loop->update))
        end_ms = min_u64(end_ms, max_u64(audit_due_ms(&loop->audit), now_ms));
    loop->busy_ms = 0;
    hook_reap();
    if (holds_states(loop)) {
        ca_poll(loop->options->ca, 0);
        stop_signal_wait(-1, (int)min_u64(end_ms - now_ms, HOLD_POLL_MS));
        return;
    }
    /* Reading one watch may have received an event of the other. */
    if (loop->trial.watch != NULL && ca_poll(loop->options->ca, 0) > 0)
        return;
    stop_signal_wait(ca_fd(loop->options->ca), (int)(end_ms - now_ms));
}

static void read_watch(struct sync_loop *loop)
{
    const struct ca_watch_event *event = read_event(loop);
    if (event != NULL && event->kind == CA_WATCH_SYNCED)
        trial_read(&loop->trial);
    if (event != NULL || loop->exit != RUNNING)
        return;
    if (has_timed_out(loop)) {
        print_stderr("sync: timed out before a current state was stored; check the cluster with "
                     "`changeagent status`, or raise --timeout");
        loop->exit = EXIT_TIMEOUT;
    } else {
        trial_read(&loop->trial);
        if (!advance_trial(loop) && !advance_audit(loop))
            wait_for_work(loop);
    }
}

static void warn_of_expiry(struct sync_loop *loop)
{
    char text[CREDENTIALS_WARNING_MAX];
    if (credentials_expiry_warning(loop->options->ca, clock_wall_ns(NULL) / 1000000000, text))
        print_stderr("sync: warning: %s", text);
    loop->warn_ms = clock_now_ms() + EXPIRY_WARNING_MS;
}

static void take_step(struct sync_loop *loop)
{
    if (clock_now_ms() >= loop->warn_ms) {
        warn_of_expiry(loop);
    } else if (is_due(loop, &loop->restart)) {
        restart(loop);
        report_flags(loop);
    } else if (is_due(loop, &loop->update) || is_due(loop, &loop->reload)) {
        finish_announcement(loop);
        uint64_t begin_ms = clock_now_ms();
        if (is_due(loop, &loop->update))
            update_directory(loop);
        /* A retry that has failed again must not delay the reload of the live version. */
        if (is_due(loop, &loop->reload) && !stop_signal_received())
            reload(loop);
        loop->busy_ms += clock_now_ms() - begin_ms;
        report(loop);
    } else if (loop->options->directory != NULL && clock_now_ms() >= loop->prune_ms) {
        prune(loop);
    } else {
        read_watch(loop);
    }
}

static void flush_report(struct sync_loop *loop)
{
    uint32_t wait_ms = stop_signal_received() ? STOP_REPORT_WAIT_MS : REPORT_WAIT_MS;
    bool signs_off = loop->options->watch.expire_s > 0 && stop_signal_received();
    trial_flush(&loop->trial, signs_off, wait_ms);
    if (loop->watch == NULL || loop->options->watch.consumer == NULL ||
        !(loop->is_synced || signs_off))
        return;
    if ((signs_off ? ca_watch_sign_off : ca_watch_flush)(loop->watch, wait_ms) != CA_OK)
        print_stderr("sync: warning: the last report was not stored: %s",
                     ca_last_error(loop->options->ca)->detail);
}

/* The watch is opened before a revert, whose reload may take long. */
static void begin_directory(struct sync_loop *loop)
{
    const struct sync_options *options = loop->options;
    struct directory *directory = options->directory;
    directory->ignored = options->audit_ignore;
    directory->keepalive = &loop->keepalive;
    directory->poll = (struct hook_poll){poll_command, loop};
    audit_open(&loop->audit, directory, options->health_interval_ms, options->audit_interval_ms);
    prune(loop); /* first, because everything else needs free space */
    schedule_reload(loop);
    restart(loop);
    report_flags(loop);
    finish_trial(loop);
}

int sync_loop_run(const struct sync_options *options)
{
    uint64_t now_ms = clock_now_ms();
    struct sync_loop loop = {.options = options, .restart.due_ms = now_ms, .exit = RUNNING};
    if (options->once && options->timeout_ms > 0)
        loop.give_up_ms = now_ms + min_u64(options->timeout_ms, UINT32_MAX);
    trial_open(&loop.trial, &(struct trial_options){.ca = options->ca,
                                                    .watch = &options->watch,
                                                    .copy = &loop.copy,
                                                    .directory = options->directory,
                                                    .interval_ms = options->health_interval_ms});
    int error = options->watch.consumer != NULL ? keepalive_open(&loop.keepalive, options->ca) : 0;
    if (error != 0)
        print_stderr("sync: warning: cannot start a thread, so this machine may appear silent "
                     "while it builds a version: %s",
                     strerror(error));
    if (options->directory != NULL)
        begin_directory(&loop);
    while (loop.exit == RUNNING && !stop_signal_received())
        take_step(&loop);
    finish_trial(&loop);
    keepalive_close(&loop.keepalive);
    flush_report(&loop);
    trial_close(&loop.trial);
    ca_watch_close(loop.watch);
    local_copy_close(&loop.copy);
    if (loop.exit != RUNNING)
        return loop.exit;
    return options->once ? 128 + stop_signal_received() : EXIT_OK;
}
