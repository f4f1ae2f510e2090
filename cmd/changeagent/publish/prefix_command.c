#include "cmd/changeagent/publish/prefix_command.h"

#include "cmd/changeagent/data/put_headers.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/publish/marker_hint.h"
#include "cmd/changeagent/verb_table.h"
#include "cmd/changeagent/write_name.h"
#include "common/progress.h"
#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/split_file.h"
#include "protocol/tables/settings.h"

#include <errno.h>
#include <inttypes.h>

enum { WAIT_DEFAULT_S = 120 };

static const char *command_of(const struct prefix_plan *plan)
{
    return plan->args->verb->name;
}

static void move_to(struct prefix_plan *plan, uint64_t id, const char *cursor)
{
    plan->id = id;
    span_to_string(plan->cursor, sizeof plan->cursor, SPAN_TEXT(cursor));
}

static bool check_limits(const struct prefix_plan *plan)
{
    const struct prefix_batch *batch = &plan->batch;
    for (uint32_t i = 0; i < batch->part_count; i++) {
        const struct prefix_put *part = &batch->parts[i];
        if (prefix_put_fits(part))
            continue;
        print_stderr("%s: nothing was written, because it needs %" PRIu64 " changes and "
                     "%" PRIu64 " bytes, and one put has at most %u changes and %u bytes; %s",
                     command_of(plan), part->count, prefix_put_size(part),
                     batch->limits.changes_max, batch->limits.body_bytes_max,
                     part->count == 1
                         ? "raise the setting limits.put_bytes"
                         : "--large writes several puts, and sync still switches once; --in-parts "
                           "writes several puts, but consumers may then see the states in between");
        return false;
    }
    const char *violation = prefix_batch_check(batch);
    if (violation != NULL)
        print_stderr("%s: nothing was written, because the cluster would reject it: %s; see: "
                     "changeagent cluster config show",
                     command_of(plan), violation);
    return violation == NULL;
}

static int report_no_room(const struct prefix_plan *plan, int error)
{
    if (plan->flags->is_large)
        print_stderr("%s: nothing was written, because a temporary file cannot be written: %s; set "
                     "TMPDIR to a directory with room for the changes and their diff",
                     command_of(plan), strerror(error));
    else
        print_stderr("%s: cannot hold the diff in memory: %s; try --stat", command_of(plan),
                     strerror(error));
    return EXIT_SYSTEM;
}

static void report_conflict(const struct prefix_plan *plan, enum prefix_verdict verdict)
{
    if (verdict == PREFIX_FORGOTTEN)
        print_stderr("%s: the put was not written, because the cluster has forgotten deletions "
                     "since the diff was read; run the command again",
                     command_of(plan));
    else if (verdict == PREFIX_RESTORED)
        print_stderr("%s: the put was not written, because the cluster was restored after the diff "
                     "was read; run the command again",
                     command_of(plan));
    else if (verdict == PREFIX_UNCHANGED)
        print_stderr(
            "%s: the put was not written, because locks or keys with a TTL under %s changed "
            "during every attempt; run the command again, or move them to another prefix",
            command_of(plan), plan->prefix);
    else
        print_stderr("%s: the put was not written, because a key under %s changed after the diff "
                     "was read; run the command again",
                     command_of(plan), plan->prefix);
}

static int report_failure(const struct prefix_plan *plan, enum prefix_verdict verdict,
                          const struct ca_result *result)
{
    int exit = args_fail(&result->error);
    if (exit == EXIT_CONFLICT)
        report_conflict(plan, verdict);
    if (result->error.code == CA_OPEN) {
        char name[WRITE_NAME_MAX];
        write_name_print(&result->write, name);
        print_stderr("%s: to learn whether it was written: changeagent write outcome %s",
                     command_of(plan), name);
    }
    return exit;
}

/* A claim covers no changes. Deleting it stops its writer, if that still runs. */
static void delete_claims(struct prefix_plan *plan)
{
    for (uint32_t i = 0; i < plan->markers.keys.count; i++)
        if (plan->markers.entries[i].id != 0)
            prefix_batch_add(&plan->batch,
                             &(struct change){.has_key = true,
                                              .key = string_table_text(&plan->markers.keys, i),
                                              .removes = true});
}

static bool check_markers(struct prefix_plan *plan)
{
    bool is_large = plan->flags->is_large;
    uint32_t foreign = prefix_markers_find_foreign(&plan->markers, is_large ? plan->tree : NULL);
    if (foreign != STRING_TABLE_NONE && !(is_large && plan->takes_over)) {
        struct span key = string_table_text(&plan->markers.keys, foreign);
        print_stderr("%s: nothing was written, because %.*s marks a large publish that has not "
                     "finished; wait for it, repeat its command, or replace it with rollback "
                     "--large or publish --large --delete",
                     command_of(plan), (int)key.size, (const char *)key.data);
        return false;
    }
    if (!is_large)
        delete_claims(plan);
    return true;
}

/* Below this level, the condition on the prefix could reach its limit halfway through the puts. */
static bool check_level(struct prefix_plan *plan)
{
    const struct prefix_write write = prefix_plan_writer(plan, NULL);
    if (plan->batch.limits.feature_level >= SETTINGS_LEVEL_LARGE_PREFIXES ||
        !prefix_write_needs_marker(&write))
        return true;
    print_stderr("%s: nothing was written, because --large needs feature level %d for several "
                 "puts; upgrade all servers",
                 command_of(plan), SETTINGS_LEVEL_LARGE_PREFIXES);
    return false;
}

static FILE *open_diff(struct prefix_plan *plan)
{
    if (!plan->flags->is_large)
        return open_memstream(&plan->diff, &plan->diff_size);
    SCOPED(temporary_file) file = {.fd = -1};
    FILE *stream = temporary_file_open(&file) == ERR_NONE ? fdopen(file.fd, "w+") : NULL;
    if (stream != NULL)
        file.fd = -1;
    return stream;
}

static bool copy_diff(const struct prefix_plan *plan, FILE *file)
{
    FILE *diff = plan->printer.file;
    char buffer[BUFSIZ];
    if (fflush(diff) != 0 || ferror(diff))
        return false;
    if (!plan->flags->is_large) {
        fwrite(plan->diff, 1, plan->diff_size, file);
        return true;
    }
    if (fseek(diff, 0, SEEK_SET) != 0)
        return false;
    while (!feof(diff) && !ferror(diff))
        fwrite(buffer, 1, fread(buffer, 1, sizeof buffer, diff), file);
    return !ferror(diff);
}

static void show_progress(void *progress, uint64_t done, uint64_t total)
{
    progress_show(progress, done, total, "changes");
}

static void rehearse(struct prefix_plan *plan, struct ca_result *result)
{
    struct progress progress = {0};
    struct prefix_write write = prefix_plan_writer(plan, NULL);
    write.on_progress = show_progress;
    write.owner = &progress;
    if (plan->flags->is_large)
        prefix_write_rehearse(&write, result);
    else
        prefix_batch_rehearse(&plan->batch, result);
    progress_wipe(&progress);
}

static int rehearse_large(struct prefix_plan *plan)
{
    struct ca_result result;
    rehearse(plan, &result);
    if (result.error.code == CA_OK)
        return EXIT_OK;
    int exit = args_fail(&result.error);
    print_stderr("%s: the rehearsal of the change failed, and no key was written",
                 command_of(plan));
    return exit;
}

int prefix_plan_read_flags(struct prefix_plan *plan)
{
    const struct rollout_args *rollout = plan->rollout;
    if (!put_headers_check_message(plan->args, plan->flags->message))
        return EXIT_USAGE;
    if (plan->flags->is_large && plan->flags->in_parts)
        return args_usage(plan->args, "give either --large or --in-parts");
    if (plan->flags->is_large && !span_ends_with(SPAN_TEXT(plan->prefix), SPAN_TEXT("/")))
        return args_usage(plan->args, "with --large, the prefix must end in /");
    if (rollout->consumers == NULL &&
        (rollout->wait != NULL || rollout->expect > 0 || rollout->seen_within != NULL))
        return args_usage(plan->args, "--wait, --expect and --seen-within need --wait-for");
    plan->wait = (struct rollout_wait){.prefix = plan->prefix, .wait_s = WAIT_DEFAULT_S};
    return rollout_wait_read_flags(&plan->wait, plan->args, rollout) ? EXIT_OK : EXIT_USAGE;
}

int prefix_plan_open(struct prefix_plan *plan)
{
    const struct ca_options options = {.linearizable = true};
    struct ca_head head;
    if (args_open(plan->args, &options, &plan->ca) != CA_OK)
        return EXIT_USAGE;
    plan->batch = (struct prefix_batch){.ca = plan->ca,
                                        .prefix = plan->prefix,
                                        .in_parts = plan->flags->in_parts,
                                        .is_large = plan->flags->is_large};
    prefix_markers_open(&plan->markers, plan->prefix);
    if (ca_head(plan->ca, &head) != CA_OK ||
        prefix_batch_read_limits(plan->ca, &plan->batch.limits) != CA_OK)
        return args_fail(ca_last_error(plan->ca));
    move_to(plan, head.id, head.cursor);
    plan->printer = (struct difference_printer){
        .file = open_diff(plan), .output = plan->args->output, .flags = plan->flags->diff};
    return plan->printer.file != NULL ? EXIT_OK : report_no_room(plan, errno);
}

void prefix_plan_close(struct prefix_plan *plan)
{
    if (plan->printer.file != NULL)
        fclose(plan->printer.file);
    bytes_free(plan->diff);
    bytes_close(&plan->unshown_file);
    prefix_markers_close(&plan->markers);
    prefix_batch_close(&plan->batch);
    ca_close(plan->ca);
    *plan = (struct prefix_plan){0};
}

/* The index stands for its file in the diff. It follows the parts, but a repair leaves it as it is.
 */
static void show_repair(struct prefix_plan *plan, struct span next_name)
{
    struct span name = bytes_span(&plan->unshown_file);
    if (name.size > 0 && !span_equal(name, next_name))
        print_difference_repair(&plan->printer, name);
    bytes_clear(&plan->unshown_file);
}

void prefix_plan_add(struct prefix_plan *plan, const struct difference *difference,
                     const struct change *change, bool looks_secret)
{
    struct span name = difference->key;
    enum split_key kind = split_file_parse_key(difference->key, &name, NULL);
    bool is_part = plan->flags->is_large && kind == SPLIT_KEY_PART;
    show_repair(plan, kind != SPLIT_KEY_NONE ? name : difference->key);
    if (is_part)
        bytes_append_span(&plan->unshown_file, name);
    if (prefix_batch_add(&plan->batch, change) && !is_part)
        print_difference(&plan->printer, difference, looks_secret);
}

int prefix_plan_show(struct prefix_plan *plan, FILE *file)
{
    if (!check_markers(plan))
        return EXIT_CONFLICT;
    if (!check_level(plan) || !check_limits(plan))
        return EXIT_REFUSED;
    if (plan->batch.changes.error != 0)
        return report_no_room(plan, plan->batch.changes.error);
    show_repair(plan, SPAN_TEXT(""));
    print_difference_totals(&plan->printer);
    if (!copy_diff(plan, file))
        return report_no_room(plan, errno);
    if (!print_flush())
        return EXIT_SYSTEM;
    if (plan->batch.part_count > 1)
        print_stderr("%s: warning: this takes %u puts, and consumers may see the states in between",
                     command_of(plan), plan->batch.part_count);
    return EXIT_OK;
}

int prefix_plan_validate(struct prefix_plan *plan)
{
    struct ca_result result;
    if (!plan->flags->validates || !prefix_plan_has_work(plan))
        return EXIT_OK;
    rehearse(plan, &result);
    if (result.error.code == CA_OK) {
        print_stderr("%s: the cluster would accept this change", command_of(plan));
        return EXIT_OK;
    }
    int exit = args_fail(&result.error);
    print_stderr("%s: the change did not pass --validate, and no key was written",
                 command_of(plan));
    return exit;
}

uint64_t prefix_plan_history(const struct prefix_plan *plan)
{
    struct cursor cursor;
    return cursor_parse(SPAN_TEXT(plan->cursor), &cursor) == ERR_NONE ? cursor.history : 0;
}

int prefix_plan_write(struct prefix_plan *plan, uint32_t part, const struct prefix_needs *needs,
                      struct ca_result *result)
{
    enum prefix_verdict verdict =
        prefix_batch_write(&plan->batch, part, plan->id, prefix_plan_history(plan), needs, result);
    if (result->error.code == CA_OK) {
        plan->put_count++;
        move_to(plan, result->last_id, result->cursor);
        return EXIT_OK;
    }
    return report_failure(plan, verdict, result);
}

bool prefix_plan_has_work(const struct prefix_plan *plan)
{
    return plan->batch.count > 0 || plan->markers.found_count > 0;
}

struct prefix_write prefix_plan_writer(struct prefix_plan *plan, const struct prefix_needs *needs)
{
    return (struct prefix_write){.ca = plan->ca,
                                 .prefix = plan->prefix,
                                 .limits = &plan->batch.limits,
                                 .changes = &plan->batch.changes,
                                 .base = plan->id,
                                 .history = prefix_plan_history(plan),
                                 .needs = needs,
                                 .is_large = plan->flags->is_large,
                                 .tree = plan->tree,
                                 .markers = &plan->markers};
}

int prefix_plan_write_large(struct prefix_plan *plan, const struct prefix_needs *needs,
                            struct ca_result *result)
{
    struct prefix_write write = prefix_plan_writer(plan, needs);
    struct progress progress = {0};
    struct prefix_outcome outcome;
    if (!prefix_plan_has_work(plan))
        return EXIT_OK;
    int exit = prefix_write_needs_marker(&write) && !plan->flags->validates ? rehearse_large(plan)
                                                                            : EXIT_OK;
    if (exit != EXIT_OK)
        return exit;
    write.on_progress = show_progress;
    write.owner = &progress;
    marker_hint_run(&write, command_of(plan), "run the command again without --base", &outcome);
    progress_wipe(&progress);
    *result = outcome.result;
    plan->put_count = outcome.put_count;
    if (result->error.code == CA_OK) {
        move_to(plan, result->last_id, result->cursor);
        return EXIT_OK;
    }
    exit = report_failure(plan, outcome.verdict, result);
    marker_hint_print(&write, &outcome);
    return exit;
}

/* The id stays the last line of a table on stdout. */
int prefix_plan_wait(struct prefix_plan *plan)
{
    bool is_table = plan->args->output == OUTPUT_TABLE;
    if (!print_flush())
        return EXIT_SYSTEM;
    if (plan->rollout->consumers == NULL)
        return EXIT_OK;
    plan->wait.change = plan->id;
    plan->wait.writer = command_of(plan);
    return rollout_wait_run(&plan->wait, plan->ca, is_table ? stderr : stdout,
                            is_table ? OUTPUT_TABLE : OUTPUT_NDJSON);
}
