#include "cmd/changeagent/sync/sync_loop.h"

#include "client/private.h"
#include "cmd/changeagent/args.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/stop_signal.h"
#include "common/clock.h"

#include <inttypes.h>
#include <unistd.h>

enum {
    RETRY_MIN_MS = 1000,
    RETRY_MAX_MS = 30000,
    CURSOR_SAVE_MS = 60000, /* while no key changes */
    CATCH_UP_MAX_MS = 200,
    STALE_QUIET_MS = 10000, /* a stale node that stands still for this long is not catching up */
    HOLD_MAX_MS = 60000,    /* nor is one that stays stale for this long */
    REPORT_WAIT_MS = 5000,
    STOP_REPORT_WAIT_MS = 1500,
    WAIT_MAX_MS = 1000,
    RUNNING = -1, /* instead of an exit code */
};

/* A step that is attempted until it succeeds. */
struct task {
    uint64_t due_ms; /* 0: it is not scheduled */
    uint64_t pause_ms;
    bool is_retry;          /* it has already been attempted for this state */
    struct failure failure; /* of the last attempt */
};

struct sync_loop {
    const struct sync_options *options;
    struct ca_watch *watch;
    struct local_copy copy;
    struct failure failure; /* written by the step that is running */
    /* After an error of the local copy, `restart` opens it and the watch again. */
    struct task restart, update, reload;
    uint64_t prune_ms, save_ms, give_up_ms;
    uint64_t id;      /* of the last synced event that was not held back */
    uint64_t held_id; /* of the last one that was */
    uint64_t held_ms; /* since when the node has been at held_id; 0: nothing is held back */
    uint64_t hold_began_ms;
    bool is_synced;   /* this watch has had a synced event */
    bool is_current;  /* and it was not stale */
    uint64_t busy_ms; /* spent on updates and reloads since the watch last ran out of events */
    int exit;
};

/* ---- tasks ----------------------------------------------------------------------------------- */

static bool has_failed(const struct task *task)
{
    return task->failure.text[0] != '\0';
}

static bool is_due(const struct task *task)
{
    return task->due_ms != 0 && task->due_ms <= clock_now_ms();
}

static void retry_later(struct sync_loop *loop, struct task *task)
{
    task->failure = loop->failure;
    task->is_retry = true;
    task->pause_ms = min_u64(max_u64(2 * task->pause_ms, RETRY_MIN_MS), RETRY_MAX_MS);
    task->due_ms = clock_now_ms() + task->pause_ms;
    if (loop->options->once)
        print_stderr("sync: %s", task->failure.text);
    else
        print_stderr("sync: %s; retrying in %" PRIu64 " s", task->failure.text,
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
    local_copy_close(&loop->copy);
    loop->update.due_ms = 0;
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

static enum err open_copy(struct sync_loop *loop)
{
    struct state_dir *state = loop->options->state;
    enum err err = state_dir_is_intact(state) ? ERR_NONE : state_dir_open(state, &loop->failure);
    if (err == ERR_LOCKED || err == ERR_DENIED) {
        print_stderr("sync: %s", loop->failure.text);
        loop->exit = EXIT_REFUSED;
        return err;
    }
    if (err == ERR_NONE)
        err = local_copy_open(&loop->copy, &loop->options->copy, &loop->failure);
    if (err != ERR_NONE)
        drop_copy(loop, err);
    return err;
}

static void restart(struct sync_loop *loop)
{
    struct ca_watch_options watch = loop->options->watch;
    loop->restart.due_ms = 0;
    enum err err = open_copy(loop);
    if (loop->exit != RUNNING || (err != ERR_NONE && loop->watch != NULL))
        return;
    ca_watch_close(loop->watch);
    loop->is_synced = loop->is_current = false;
    loop->held_ms = 0;
    watch.cursor = loop->copy.cursor[0] != '\0' ? loop->copy.cursor : NULL;
    if (ca_watch_open(loop->options->ca, &watch, &loop->watch) != CA_OK)
        loop->exit = args_fail(ca_last_error(loop->options->ca));
}

static bool has_timed_out(const struct sync_loop *loop)
{
    return loop->give_up_ms != 0 &&
           clock_now_ms() >= loop->give_up_ms + history_survey_delay_ms(loop->options->ca);
}

static enum err commit(struct sync_loop *loop, const char *cursor)
{
    for (bool is_first = true;; is_first = false) {
        enum err err = local_copy_commit(&loop->copy, cursor);
        if (err != ERR_BUSY || !has_copy(loop) || stop_signal_received() || has_timed_out(loop))
            return err;
        if (is_first)
            print_stderr("sync: waiting for a reader of %s to end its transaction",
                         loop->options->copy.path);
        stop_signal_wait(-1, RETRY_MIN_MS);
        ca_poll(loop->options->ca, 0);
    }
}

/* An event that has waited for a slow command may be followed by newer ones, which belong in the
 * same version. */
static void schedule_update(struct sync_loop *loop)
{
    if (loop->update.due_ms == 0 || loop->update.is_retry)
        loop->update.due_ms = clock_now_ms() + min_u64(loop->busy_ms / 10, CATCH_UP_MAX_MS);
    loop->update.is_retry = false;
}

static enum err store_state(struct sync_loop *loop, const struct ca_watch_event *event)
{
    bool is_new = loop->copy.has_staged || !loop->is_synced;
    bool has_moved = strcmp(loop->copy.cursor, event->cursor) != 0;
    TRY(local_copy_check_files(&loop->copy));
    if (loop->copy.has_staged || (has_moved && (is_new || clock_now_ms() >= loop->save_ms))) {
        TRY(commit(loop, event->cursor));
        loop->save_ms = clock_now_ms() + CURSOR_SAVE_MS;
    }
    if (loop->options->directory == NULL)
        loop->restart = (struct task){0};
    else if (is_new ||
             (!has_failed(&loop->update) && !directory_is_intact(loop->options->directory)))
        schedule_update(loop);
    return ERR_NONE;
}

/* ---- the directory --------------------------------------------------------------------------- */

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
    if (strcmp(directory->live.path, before.path) != 0)
        schedule_reload(loop);
    if (loop->copy.database.has_failed) {
        drop_copy(loop, err);
        return;
    }
    loop->restart = (struct task){0};
    if (err == ERR_NONE) {
        loop->update = (struct task){0};
    } else if (err == ERR_REJECTED) {
        loop->update = (struct task){.failure = loop->failure};
        print_stderr("sync: change %" PRIu64 " was not applied: %s", loop->id, loop->failure.text);
    } else if (err != ERR_ABORTED) {
        retry_later(loop, &loop->update);
    }
}

static void reload(struct sync_loop *loop)
{
    enum err err = directory_reload(loop->options->directory, &loop->failure);
    if (err == ERR_NONE)
        loop->reload = (struct task){0};
    else if (err != ERR_ABORTED)
        retry_later(loop, &loop->reload);
}

static void prune(struct sync_loop *loop)
{
    uint64_t wait_ms = version_set_prune(loop->options->directory->state);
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

static void report(struct sync_loop *loop)
{
    const struct task *failed = failed_task(loop);
    if (is_pending(loop))
        return;
    if (failed != NULL)
        ca_watch_fail(loop->watch, failed->failure.text);
    else
        ca_watch_ack(loop->watch);
    if (!loop->options->once || !loop->is_current || !has_copy(loop))
        return;
    bool is_system_error = failed == &loop->update && failed->is_retry;
    loop->exit = failed == NULL ? EXIT_OK : is_system_error ? EXIT_SYSTEM : EXIT_REFUSED;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool has_state_in_use(const struct sync_loop *loop)
{
    const struct directory *directory = loop->options->directory;
    return directory != NULL ? access(directory->state->target, F_OK) == 0 : !loop->copy.is_draft;
}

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

static void on_event(struct sync_loop *loop, const struct ca_watch_event *event)
{
    bool is_synced = event->kind == CA_WATCH_SYNCED;
    enum err err = ERR_NONE;
    if (is_synced && holds_back(loop, event))
        return;
    if (has_copy(loop))
        err = is_synced ? store_state(loop, event) : local_copy_stage(&loop->copy, event);
    if (err != ERR_NONE)
        drop_copy(loop, err);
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
    int exit = args_fail(error);
    if (strcmp(error->name, "E_HISTORY") == 0 || strcmp(error->name, "E_AHEAD") == 0)
        print_stderr("sync: check the endpoints; to start over with this cluster, remove %s",
                     loop->options->copy.path);
    return exit;
}

static void wait_for_work(struct sync_loop *loop)
{
    const struct task *tasks[] = {&loop->restart, &loop->update, &loop->reload};
    uint64_t now_ms = clock_now_ms();
    uint64_t end_ms = now_ms + min_u64(ca_wait_ms(loop->options->ca), WAIT_MAX_MS);
    for (size_t i = 0; i < COUNT_OF(tasks); i++)
        if (tasks[i]->due_ms != 0)
            end_ms = min_u64(end_ms, max_u64(tasks[i]->due_ms, now_ms));
    loop->busy_ms = 0;
    stop_signal_wait(ca_fd(loop->options->ca), (int)(end_ms - now_ms));
}

static void read_watch(struct sync_loop *loop)
{
    const struct ca_watch_event *event;
    enum ca_code code = ca_watch_next(loop->watch, 0, &event);
    if (code == CA_OK) {
        on_event(loop, event);
    } else if (code != CA_AGAIN) {
        loop->exit = watch_failed(loop);
    } else if (has_timed_out(loop)) {
        print_stderr("sync: timed out before a current state was stored; check the cluster with "
                     "`changeagent status`, or raise --timeout");
        loop->exit = EXIT_TIMEOUT;
    } else {
        wait_for_work(loop);
    }
}

static void take_step(struct sync_loop *loop)
{
    if (is_due(&loop->restart)) {
        restart(loop);
    } else if (is_due(&loop->update) || is_due(&loop->reload)) {
        uint64_t begin_ms = clock_now_ms();
        if (is_due(&loop->update))
            update_directory(loop);
        else
            reload(loop);
        loop->busy_ms += clock_now_ms() - begin_ms;
        report(loop);
    } else if (loop->options->directory != NULL && clock_now_ms() >= loop->prune_ms) {
        prune(loop);
    } else {
        read_watch(loop);
    }
}

static void flush_report(const struct sync_loop *loop)
{
    uint32_t wait_ms = stop_signal_received() ? STOP_REPORT_WAIT_MS : REPORT_WAIT_MS;
    if (loop->is_synced && loop->watch != NULL && loop->options->watch.consumer != NULL &&
        ca_watch_flush(loop->watch, wait_ms) != CA_OK)
        print_stderr("sync: warning: the last report was not stored: %s",
                     ca_last_error(loop->options->ca)->detail);
}

int sync_loop_run(const struct sync_options *options)
{
    uint64_t now_ms = clock_now_ms();
    struct sync_loop loop = {.options = options, .restart.due_ms = now_ms, .exit = RUNNING};
    if (options->once && options->timeout_ms > 0)
        loop.give_up_ms = now_ms + min_u64(options->timeout_ms, UINT32_MAX);
    if (options->directory != NULL) {
        prune(&loop); /* first, because everything else needs free space */
        schedule_reload(&loop);
    }
    while (loop.exit == RUNNING && !stop_signal_received())
        take_step(&loop);
    flush_report(&loop);
    ca_watch_close(loop.watch);
    local_copy_close(&loop.copy);
    if (loop.exit != RUNNING)
        return loop.exit;
    return options->once ? 128 + stop_signal_received() : EXIT_OK;
}
