#include "outbox/tables/table_command.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/progress.h"
#include "common/text.h"
#include "outbox/tables/repair.h"
#include "outbox/tables/sources.h"

#include <inttypes.h>

enum verdict { VERDICT_EQUAL, VERDICT_DIFFERENT, VERDICT_UNKNOWN }; /* the exit codes of diff */
enum { KEYS_SHOWN = 3, WAIT_SHOWN_MS = 10000 };

static const char *const kind_names[] = {[DIFFERENCE_MISSING] = "rows without a key",
                                         [DIFFERENCE_CHANGED] = "keys with another value or tag",
                                         [DIFFERENCE_EXTRA] = "keys without a row",
                                         [DIFFERENCE_UNFIT] =
                                             "rows that are too large or have no form as JSON"};

/* ---- flags ----------------------------------------------------------------------------------- */

static enum err refuse(const char *text)
{
    fprintf(stderr, "changeagent-outbox: %s\n", text);
    return ERR_CONFIG;
}

enum err table_command_parse(struct table_command *command, int *argc, char **argv)
{
    const char *deletions = NULL;
    int kept = 1;
    for (int at = 1; at < *argc; at++) {
        struct span flag = SPAN(argv[at], strcspn(argv[at], "="));
        const char *value = argv[at][flag.size] == '=' ? argv[at] + flag.size + 1 : NULL;
        if (!span_is(flag, "--compare") && !span_is(flag, "--repair") &&
            !span_is(flag, "--delete")) {
            argv[kept++] = argv[at];
            continue;
        }
        if (value == NULL && at + 1 < *argc && !string_starts_with(argv[at + 1], "--"))
            value = argv[++at];
        if (span_is(flag, "--delete")) {
            deletions = value != NULL ? value : "";
            continue;
        }
        if (command->is_given)
            return refuse("give --compare or --repair only once");
        command->is_given = true;
        command->pattern = value;
        command->plan.mode = span_is(flag, "--repair") ? REPAIR_ALL : REPAIR_NOTHING;
    }
    *argc = kept;
    if (deletions != NULL && (command->plan.mode != REPAIR_ALL ||
                              !parse_u64(SPAN_TEXT(deletions), &command->plan.deletions_max)))
        return refuse("--delete needs --repair and a number of keys: --repair --delete 10");
    return ERR_NONE;
}

/* ---- output ---------------------------------------------------------------------------------- */

static void print_line(FILE *file, const char *text)
{
    print_escaped(file, SPAN_TEXT(text));
    fputc('\n', file);
    fflush(file);
}

static enum err show_step(struct table_io *io, const char *what, uint64_t done, uint64_t all)
{
    static struct progress progress;
    static const char *last_what;
    static uint64_t last_done, wait_shown_ms;
    if (what != last_what || done < last_done)
        progress_wipe(&progress);
    last_what = what;
    last_done = done;
    if (all != TABLE_IO_WAITING) {
        progress_show(&progress, done, all, what);
    } else if (clock_now_ms() >= wait_shown_ms + WAIT_SHOWN_MS) {
        print_line(stderr, what);
        wait_shown_ms = clock_now_ms();
    }
    return ERR_NONE;
}

static void print_kind(struct row_diff *differences, const struct published_table *table,
                       enum difference_kind kind)
{
    struct difference difference;
    printf("  %s: %" PRIu64 "\n", kind_names[kind], table->plan.counts[kind]);
    row_diff_select(differences, table->number, kind);
    for (int i = 0; i < KEYS_SHOWN && row_diff_next(differences, &difference); i++) {
        printf("    ");
        print_line(stdout, difference.key);
    }
}

static void print_result(struct comparison *comparison, const struct published_table *table,
                         enum repair_step step)
{
    const struct repair_plan *plan = &table->plan;
    bool is_equal = repair_plan_differences(plan) == 0;
    const char *verdict = is_equal ? "equal" : "different";
    if (step == REPAIR_STEP_WRITE && plan->rounds > 1)
        return;
    progress_hide();
    printf("%s: %s\n", table->pattern, step == REPAIR_STEP_WRITE ? "repairing" : verdict);
    for (enum difference_kind kind = 0; kind < DIFFERENCE_KINDS; kind++)
        if (plan->counts[kind] > 0)
            print_kind(&comparison->differences, table, kind);
    if (step == REPAIR_STEP_GUARDED)
        printf("  Not repaired: the keys without a row may be another database's, or the last copy "
               "of lost rows.\n  To delete them, add --delete %" PRIu64 ".\n",
               plan->counts[DIFFERENCE_EXTRA]);
    else if (step == REPAIR_STEP_DONE && !is_equal && plan->refusal[0] != '\0')
        printf("  The cluster has refused rows with %s; the relay's log says why.\n",
               plan->refusal);
    fflush(stdout);
}

static enum verdict print_failure(const char *subject, const char *reason)
{
    progress_hide();
    printf("%s: cannot tell: ", subject);
    print_line(stdout, reason);
    return VERDICT_UNKNOWN;
}

/* ---- the command ----------------------------------------------------------------------------- */

static bool is_named(const struct table_command *command, const struct published_table *table)
{
    const char *name = command->pattern;
    return name == NULL || strcmp(name, table->pattern) == 0 ||
           strcmp(name, table->key_template) == 0 || strcmp(name, table->name) == 0 ||
           (string_starts_with(name, "public.") &&
            strcmp(name + strlen("public."), table->name) == 0);
}

static enum verdict conclude(const struct published_table *table)
{
    if (table->broken[0] != '\0')
        return print_failure(table->pattern, table->broken);
    if (table->has_failed)
        return print_failure(table->pattern, table->failure.detail);
    return repair_plan_differences(&table->plan) > 0 ? VERDICT_DIFFERENT : VERDICT_EQUAL;
}

/* The relay takes a stored verdict for a sign that it has dealt with this run and history. */
static bool is_news_to_relay(const struct published_table *table)
{
    if (table->source_id == 0)
        return table->compared_in != 0 && !table->facts.was_compared;
    return table->facts.is_new_run && strcmp(table->source.run, table->facts.own.run) != 0;
}

int table_command_run(const struct table_command *command, const struct outbox_options *options)
{
    SCOPED(table_io) io = {.options = options, .on_step = show_step};
    SCOPED(table_list) tables = {0};
    const char *subject = command->pattern != NULL ? command->pattern : "all tables";
    uint64_t verdict = VERDICT_EQUAL, count = 0;
    progress_log();
    if (table_list_read(&tables, &io) != ERR_NONE)
        return (int)print_failure(subject, io.failure.detail);
    for (uint32_t i = 0; i < tables.count; i++) {
        count += is_named(command, &tables.at[i]);
        tables.at[i].is_selected = is_named(command, &tables.at[i]) && *tables.at[i].broken == '\0';
        tables.at[i].plan = command->plan;
        tables.at[i].writes_source = tables.at[i].takes_over = command->plan.mode == REPAIR_ALL;
    }
    if (count == 0)
        return (int)print_failure(subject,
                                  "this database publishes no such table; check --postgres, "
                                  "and see the view changeagent.tables, which --schema creates");
    (void)!sources_read(&io, &tables); /* if it fails, so does the comparison */
    for (struct published_table *table = tables.at; table < tables.at + tables.count; table++)
        table->leaves_verdict = !table->takes_over && is_news_to_relay(table);
    repair_run(&io, &tables, print_result);
    for (uint32_t i = 0; i < tables.count; i++)
        if (is_named(command, &tables.at[i]))
            verdict = max_u64(verdict, conclude(&tables.at[i]));
    return (int)verdict;
}
