#include "cmd/changeagent/publish/prefix_plan.h"

#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/verb_table.h"
#include "cmd/changeagent/write_name.h"
#include "common/text.h"
#include "common/utf8.h"

#include <errno.h>
#include <inttypes.h>

enum { MESSAGE_BYTES_MAX = 4096, WAIT_DEFAULT_S = 120 };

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
                     part->count == 1 ? "raise the setting limits.put_bytes"
                                      : "--in-parts writes several puts, but consumers may then "
                                        "see the states in between");
        return false;
    }
    const char *violation = prefix_batch_check(batch);
    if (violation != NULL)
        print_stderr("%s: nothing was written, because the cluster would reject it: %s; see: "
                     "changeagent cluster config show",
                     command_of(plan), violation);
    return violation == NULL;
}

static int report_no_diff(const struct prefix_plan *plan)
{
    print_stderr("%s: cannot hold the diff in memory: %s; try --stat", command_of(plan),
                 strerror(errno));
    return EXIT_SYSTEM;
}

static void report_conflict(const struct prefix_plan *plan, enum prefix_verdict verdict)
{
    if (verdict == PREFIX_FORGOTTEN)
        print_stderr("%s: the put was not written, because the cluster has forgotten deletions "
                     "since the diff was read; run the command again",
                     command_of(plan));
    else if (verdict == PREFIX_UNCHANGED)
        print_stderr("%s: the put was not written, because keys with a TTL under %s changed during "
                     "every attempt; run the command again, or move them to another prefix",
                     command_of(plan), plan->prefix);
    else
        print_stderr("%s: the put was not written, because a key under %s changed after the diff "
                     "was read; run the command again",
                     command_of(plan), plan->prefix);
}

int prefix_plan_read_flags(struct prefix_plan *plan)
{
    const struct rollout_args *rollout = plan->rollout;
    struct span message = SPAN_TEXT(plan->flags->message != NULL ? plan->flags->message : "");
    if (message.size > MESSAGE_BYTES_MAX || !utf8_is_valid(message))
        return args_usage(plan->args, "--message must be UTF-8 of at most %d bytes",
                          MESSAGE_BYTES_MAX);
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
    plan->batch = (struct prefix_batch){
        .ca = plan->ca, .prefix = plan->prefix, .in_parts = plan->flags->in_parts};
    if (ca_head(plan->ca, &head) != CA_OK ||
        prefix_batch_read_limits(plan->ca, &plan->batch.limits) != CA_OK)
        return args_fail(ca_last_error(plan->ca));
    move_to(plan, head.id, head.cursor);
    plan->printer =
        (struct difference_printer){.file = open_memstream(&plan->diff, &plan->diff_size),
                                    .output = plan->args->output,
                                    .flags = plan->flags->diff};
    return plan->printer.file != NULL ? EXIT_OK : report_no_diff(plan);
}

void prefix_plan_close(struct prefix_plan *plan)
{
    if (plan->printer.file != NULL)
        fclose(plan->printer.file);
    bytes_free(plan->diff);
    prefix_batch_close(&plan->batch);
    ca_close(plan->ca);
    *plan = (struct prefix_plan){0};
}

void prefix_plan_add(struct prefix_plan *plan, const struct difference *difference,
                     const struct change *change, bool looks_secret)
{
    if (prefix_batch_add(&plan->batch, change))
        print_difference(&plan->printer, difference, looks_secret);
}

int prefix_plan_show(struct prefix_plan *plan, FILE *file)
{
    if (!check_limits(plan))
        return EXIT_REFUSED;
    print_difference_totals(&plan->printer);
    if (fflush(plan->printer.file) != 0 || ferror(plan->printer.file))
        return report_no_diff(plan);
    fwrite(plan->diff, 1, plan->diff_size, file);
    if (!print_flush())
        return EXIT_SYSTEM;
    if (plan->batch.part_count > 1)
        print_stderr("%s: warning: this takes %u puts, and consumers may see the states in between",
                     command_of(plan), plan->batch.part_count);
    return EXIT_OK;
}

int prefix_plan_validate(const struct prefix_plan *plan)
{
    struct ca_result result;
    if (!plan->flags->validates || plan->batch.count == 0)
        return EXIT_OK;
    prefix_batch_rehearse(&plan->batch, &result);
    if (result.error.code == CA_OK) {
        print_stderr("%s: the cluster would accept this change", command_of(plan));
        return EXIT_OK;
    }
    int exit = args_fail(&result.error);
    print_stderr("%s: the change did not pass --validate, and no key was written",
                 command_of(plan));
    return exit;
}

int prefix_plan_write(struct prefix_plan *plan, uint32_t part, const struct prefix_needs *needs,
                      struct ca_result *result)
{
    enum prefix_verdict verdict = prefix_batch_write(&plan->batch, part, plan->id, needs, result);
    if (result->error.code == CA_OK) {
        move_to(plan, result->last_id, result->cursor);
        return EXIT_OK;
    }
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
