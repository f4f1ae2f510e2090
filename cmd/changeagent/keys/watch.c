/* watch.c - the `watch` command: prints the current state of a prefix, and then every change. */
#include "client/private.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/clock.h"
#include "common/json_out.h"

#include <inttypes.h>
#include <stdio.h>

enum { TIMEOUT_DEFAULT_MS = 30000 };

struct watch_output {
    enum output format;
    /* `is_synced` is true if the last event was CA_WATCH_SYNCED. `is_stale` is true if that event
     * came from a node without a leader. */
    bool is_synced, is_stale;
};

static void print_json(const struct ca_watch_event *event)
{
    struct json_out json = {0};
    json_out_begin(&json, NULL, '{');
    if (event->kind == CA_WATCH_RESET) {
        json_out_flag(&json, "reset", true);
    } else {
        json_out_number(&json, "synced", event->id);
        json_out_string(&json, "cursor", event->cursor);
        if (event->stale)
            json_out_flag(&json, "stale", true);
    }
    json_out_end(&json, '}');
    json_out_print(&json);
}

static void print_synced(const struct ca_watch_event *event)
{
    char id[24], text[320];
    snprintf(id, sizeof id, "%" PRIu64, event->id);
    snprintf(text, sizeof text, "synced%s, cursor %s", event->stale ? " (stale)" : "",
             event->cursor);
    print_table_mark(id, text);
}

/* Prints an event. Table output omits the synced events that repeat while no key changes. */
static void print_event(struct watch_output *output, const struct ca_watch_event *event)
{
    if (event->kind == CA_WATCH_CHANGE)
        print_row(event->row, output->format);
    else if (output->format != OUTPUT_TABLE)
        print_json(event);
    else if (event->kind == CA_WATCH_RESET)
        print_table_mark("-", "reset");
    else if (!output->is_synced || output->is_stale != event->stale)
        print_synced(event);
    output->is_synced = event->kind == CA_WATCH_SYNCED;
    output->is_stale = event->stale;
}

/* Waits for the next event, with a timeout if --once is given. `*since_ms` is the time at which the
 * wait began, or 0 on the first call of a wait. Without --timeout, the timer restarts whenever the
 * connection makes progress, for example while a large reply arrives. Returns EXIT_OK if the caller
 * should keep watching, and otherwise the exit code. */
static int wait_for_event(const struct ca *ca, const struct args *args, uint64_t *since_ms)
{
    uint64_t timeout_ms = args->timeout_ms > 0 ? args->timeout_ms : TIMEOUT_DEFAULT_MS;
    if (args->timeout_ms == 0 && *since_ms != 0)
        *since_ms = max_u64(*since_ms, timeout_progress_ms(ca));
    if (args->once && *since_ms != 0 &&
        clock_now_ms() - *since_ms >= timeout_ms + history_survey_delay_ms(ca)) {
        print_stderr("watch: no node has sent the state within %" PRIu64
                     " ms; check the endpoints and the nodes, or raise --timeout",
                     timeout_ms);
        return EXIT_TIMEOUT;
    }
    if (!print_flush_and_wait(ca))
        return EXIT_SYSTEM;
    if (*since_ms == 0)
        *since_ms = clock_now_ms();
    return EXIT_OK;
}

static int print_events(struct ca *ca, const struct args *args)
{
    const struct ca_watch_options options = {.prefix = args->words[0], .cursor = args->cursor};
    struct watch_output output = {.format =
                                      args->output == OUTPUT_JSON ? OUTPUT_NDJSON : args->output};
    struct ca_watch *watch;
    if (ca_watch_open(ca, &options, &watch) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_table_head(output.format);
    uint64_t waiting_since_ms = 0;
    int exit = EXIT_OK;
    while (exit == EXIT_OK && !(args->once && output.is_synced)) {
        const struct ca_watch_event *event;
        enum ca_code code = ca_watch_next(watch, 0, &event);
        if (code == CA_OK) {
            print_event(&output, event);
            waiting_since_ms = 0;
        } else if (code == CA_AGAIN) {
            exit = wait_for_event(ca, args, &waiting_since_ms);
        } else {
            exit = args_fail(ca_last_error(ca));
        }
    }
    return exit;
}

int verb_watch(const struct args *args)
{
    return args_run(args, &(struct ca_options){.log = args_log_waits}, print_events);
}
