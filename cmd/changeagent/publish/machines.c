/* machines.c - the `machines` command: shows the state and the version of each machine. */
#include "client/program/print_text.h"
#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/verbs.h"
#include "common/text.h"
#include "delivery/machines/machine_versions.h"

#include <inttypes.h>
#include <unistd.h>

enum {
    MESSAGE_BYTES_SHOWN = 40,
    /* The maximum number of rows printed to a terminal. Machines with problems are listed first,
     * and a longer table would push their rows out of the scrollback. */
    TERMINAL_ROWS_MAX = 1000,
};

static void add_version(struct grid *table, const struct machine *machine)
{
    SCOPED(bytes) text = {0};
    char digits[U64_DIGITS_MAX];
    if (machine->release != NULL) {
        grid_format(table, "release %s", machine->release);
        return;
    }
    if (machine->version == 0) {
        grid_text(table, "-");
        return;
    }
    bytes_append(&text, digits, format_u64(machine->version, digits));
    if (machine->message != NULL) {
        struct span line = SPAN(machine->message, strcspn(machine->message, "\r\n"));
        bytes_append_span(&text, SPAN_TEXT(" \""));
        print_text_append(&text, line, MESSAGE_BYTES_SHOWN);
        bytes_append_span(&text, SPAN_TEXT(line.size > MESSAGE_BYTES_SHOWN ? "...\"" : "\""));
    }
    grid_span(table, bytes_span(&text));
}

/* Adds the cell for the SEEN column: the time since the machine's last contact. Less than 10 s is
 * shown as "now", because even a running machine makes contact only every few seconds. */
static void add_seen(struct grid *table, uint64_t seen_s)
{
    if (seen_s < 10)
        grid_text(table, "now");
    else if (seen_s < 120)
        grid_format(table, "%" PRIu64 "s ago", seen_s);
    else if (seen_s < 2 * UINT64_C(3600))
        grid_format(table, "%" PRIu64 "m ago", seen_s / 60);
    else if (seen_s < 2 * UINT64_C(86400))
        grid_format(table, "%" PRIu64 "h ago", seen_s / 3600);
    else
        grid_format(table, "%" PRIu64 "d ago", seen_s / 86400);
}

static void add_machine(struct grid *table, const struct machine *machine)
{
    SCOPED(bytes) detail = {0};
    SCOPED(bytes) escaped = {0};
    grid_text(table, machine->facts.report->name);
    grid_text(table, machine_state_name(machine->state));
    add_version(table, machine);
    add_seen(table, machine_seen_ms(&machine->facts) / 1000);
    machine_state_explain(&machine->facts, &detail);
    if (detail.size > 0) {
        print_escaped_append(&escaped, bytes_span(&detail));
        grid_span(table, bytes_span(&escaped));
    }
    grid_end_row(table);
}

static void print_summary(const struct machine_list *list)
{
    static const enum machine_state order[] = {MACHINE_OK,      MACHINE_BEHIND,    MACHINE_TRYING,
                                               MACHINE_FAILED,  MACHINE_UNHEALTHY, MACHINE_EDITED,
                                               MACHINE_UNKNOWN, MACHINE_SILENT};
    const char *separator = ": ";
    printf("%zu machine%s", list->count, list->count == 1 ? "" : "s");
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        if (list->counts[order[i]] == 0)
            continue;
        printf("%s%" PRIu64 " %s", separator, list->counts[order[i]], machine_state_name(order[i]));
        separator = ", ";
    }
    putchar('\n');
}

static void print_table(const struct machine_list *list, const struct machine_selection *selection)
{
    struct machine **selected = machine_list_select(list, selection);
    struct grid table = {0};
    size_t rows = 0;
    if (selected[0] != NULL)
        grid_heading(&table, "NAME\tSTATE\tVERSION\tSEEN\tDETAIL");
    for (; selected[rows] != NULL; rows++)
        add_machine(&table, selected[rows]);
    grid_flush(&table);
    bytes_free(selected);
    uint64_t hidden = machine_list_count(list, selection->states) - rows;
    if (hidden > 0)
        printf("and %" PRIu64 " more; to see all, send the output to a pager or a file\n", hidden);
    print_summary(list);
}

static void print_json(const struct machine_list *list, const struct machine_selection *selection,
                       enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    json_out_begin(&json, NULL, '{');
    machine_list_write(list, selection, &json);
    json_out_end(&json, '}');
    json_out_print(&json);
}

static void print_notes(const struct machine_list *list, bool is_stale, size_t unsearched)
{
    fflush(stdout);
    if (unsearched > 0)
        print_stderr("timed out looking up the versions of %zu machines; select fewer machines "
                     "with a pattern, --prefix or --state",
                     unsearched);
    if (is_stale)
        print_stderr("warning: this node has no contact with a leader, so reports may be missing");
    if (list->count == 0)
        print_stderr(
            "no machine was found; a machine is a watcher with a name, such as changeagent "
            "sync --consumer NAME");
    for (uint32_t i = 0; list->counts[MACHINE_UNKNOWN] > 0 && i < list->presence.gap_count; i++) {
        struct presence_gap gap = list->presence.gaps[i];
        print_text_clean(gap.member);
        print_stderr("%s %s, so the machines shown as unknown may be connected there", gap.member,
                     gap.reason);
    }
    if (list->counts[MACHINE_UNKNOWN] > 0 && list->presence.lacks_endpoints)
        print_stderr("list all members in --endpoints, or use credentials, so that the command can "
                     "connect to the API addresses that `changeagent member list` shows");
}

/* Returns the exit code. Only machines that match the --state filter `states` are considered. */
static int exit_code_of(const struct machine_list *list, uint32_t states)
{
    for (const struct machine *machine = list->at; machine < list->at + list->count; machine++)
        if (machine_is_selected(machine, states))
            return machine_state_is_fault(machine->state) ? EXIT_REFUSED
                   : machine->state == MACHINE_UNKNOWN    ? EXIT_TIMEOUT
                                                          : EXIT_OK;
    return EXIT_OK;
}

int verb_machines(const struct args *args)
{
    const struct machines_args *flags = &args->machines;
    SCOPED(machine_list) list = {.pattern = args->words[0], .prefix = flags->prefix};
    bool is_on_terminal = args->output == OUTPUT_TABLE && isatty(STDOUT_FILENO);
    struct machine_selection selection = {.limit = is_on_terminal ? TERMINAL_ROWS_MAX : 0};
    struct ca *ca;
    if (flags->states != NULL &&
        !machine_state_parse_set(SPAN_TEXT(flags->states), &selection.states))
        return args_usage(args,
                          "--state takes silent, failed, unhealthy, edited, unknown, trying, "
                          "behind or ok, with commas between them, not '%s'",
                          flags->states);
    if (args_open(args, NULL, &ca) != CA_OK)
        return EXIT_USAGE;
    if (machine_list_read(&list, ca) != CA_OK)
        return args_finish(ca, args_fail(ca_last_error(ca)));
    bool is_stale = ca_stale(ca);
    size_t unsearched = machine_versions_read(&list, ca, &selection);
    if (args->output == OUTPUT_TABLE)
        print_table(&list, &selection);
    else
        print_json(&list, &selection, args->output);
    print_notes(&list, is_stale, unsearched);
    return args_finish(ca, exit_code_of(&list, selection.states));
}
