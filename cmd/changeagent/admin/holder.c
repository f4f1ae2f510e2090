/* holder.c - the verb holder. */
#include "cmd/changeagent/admin/print_rows.h"
#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/point.h"
#include "cmd/changeagent/verbs.h"
#include "common/clock.h"
#include "common/json_out.h"
#include "common/time_parse.h"
#include "doctor/status_counter.h"

static void add_holder(struct grid *table, const struct ca_holder *holder, uint64_t log_ahead_ns)
{
    uint64_t end = sub_or_zero(holder->until, log_ahead_ns);
    grid_text(table, holder->name);
    grid_number(table, holder->from);
    grid_time(table, end);
    grid_remark(table, "%s", end <= clock_wall_ns(NULL) ? "ended" : "");
}

static void write_holder(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_holder *holder = &((const struct ca_holders *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", holder->name);
    json_out_number(json, "from", holder->from);
    json_out_time(json, "until", "until_time", holder->until);
    json_out_end(json, '}');
}

/* `log_ahead_ns`: how far log time is ahead of the clocks. The table shows when a hold ends by the
 * clocks, JSON the log time. */
static void print_holders(const struct ca_holders *holders, uint64_t log_ahead_ns,
                          enum output output)
{
    if (output != OUTPUT_TABLE) {
        print_rows(holders, holders->count, write_holder, output, "holders", &holders->first_id,
                   NULL);
        return;
    }
    struct grid table = {.alignment = "lr"};
    grid_heading(&table, "name\tfrom\tuntil");
    for (uint32_t i = 0; i < holders->count; i++)
        add_holder(&table, &holders->at[i], log_ahead_ns);
    grid_flush(&table);
}

/* How far log time is ahead of the clocks; holds end by log time. */
static uint64_t log_ahead_ns(struct ca *ca)
{
    struct ca_status status;
    uint64_t ahead_ms = 0;
    if (ca_status(ca, -1, &status) == CA_OK)
        ahead_ms = status_counter(&status, "consensus", "log_ahead_ms");
    ca_status_close(&status);
    return ahead_ms * 1000000;
}

static int list_holders(struct ca *ca, const struct args *args)
{
    struct ca_holders holders;
    if (ca_holders(ca, &holders) != CA_OK)
        return args_fail(ca_last_error(ca));
    bool shows_ends = holders.count > 0 && args->output == OUTPUT_TABLE;
    print_holders(&holders, shows_ends ? log_ahead_ns(ca) : 0, args->output);
    return EXIT_OK;
}

static int set_holder(struct ca *ca, const struct args *args)
{
    uint64_t for_s;
    const char *for_time = args->for_time != NULL ? args->for_time : "1h";
    if (!duration_parse(for_time, &for_s))
        return args_usage(args, "--for takes whole seconds, such as 90s, 1h or 2d, not '%s'",
                          for_time);
    struct ca_point from = {0};
    if (args->from_point == NULL)
        return args_usage(
            args, "--from is missing; give the id of the first change that the log must keep");
    if (!point_read(args, "--from", args->from_point, &from))
        return EXIT_USAGE;
    bool is_time = from.time != 0;
    if (!is_time && from.id == 0)
        return args_usage(args, "--from must be at least 1");
    int exit = point_resolve(ca, &from);
    if (exit != EXIT_OK)
        return exit;
    if (ca_holder_set(ca, args->words[1], from.id + is_time, for_s, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list_holders(ca, args);
}

static int remove_holder(struct ca *ca, const struct args *args)
{
    if (ca_holder_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list_holders(ca, args);
}

int verb_holder(const struct args *args)
{
    return args_run_table(args, list_holders, set_holder, remove_holder);
}
