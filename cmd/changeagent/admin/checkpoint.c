/* checkpoint.c - the `checkpoint` command: lists, downloads and removes checkpoints, which are
 * files with the newest change of each key. */
#include "client/checkpoint.h"

#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/verbs.h"
#include "common/json_out.h"
#include "common/time_text.h"

#include <inttypes.h>

/* ---- the list -------------------------------------------------------------------------------- */

static void print_table(const struct ca_checkpoints *checkpoints)
{
    struct grid table = {.alignment = "lrlr"};
    grid_heading(&table, "scope\tchange\ttime\tbytes\tby\turl");
    for (uint32_t i = 0; i < checkpoints->count; i++) {
        const struct ca_checkpoint *checkpoint = &checkpoints->at[i];
        grid_name(&table, SPAN_TEXT(checkpoint->scope));
        grid_number(&table, checkpoint->id);
        grid_time(&table, checkpoint->time);
        grid_number(&table, checkpoint->bytes);
        grid_text(&table, checkpoint->by);
        grid_text(&table, checkpoint->url);
        grid_remark(&table, "%s", checkpoint->usable ? "" : "(the log after it was trimmed)");
    }
    for (uint32_t i = 0; i < checkpoints->build_count; i++) {
        const struct ca_checkpoint_build *build = &checkpoints->builds[i];
        char until[TIME_TEXT_SIZE];
        time_text(build->until, until);
        grid_name(&table, SPAN_TEXT(build->scope));
        grid_number(&table, build->id);
        grid_remark(&table, "being made by %s; other checkpointers wait until %.19sZ", build->by,
                    until);
    }
    grid_flush(&table);
}

static void write_checkpoint(struct json_out *json, const struct ca_checkpoint *checkpoint)
{
    json_out_begin(json, NULL, '{');
    json_out_string(json, "scope", checkpoint->scope);
    json_out_number(json, "id", checkpoint->id);
    json_out_number(json, "newest", checkpoint->newest);
    json_out_time(json, "time", "time_text", checkpoint->time);
    json_out_string(json, "cursor", checkpoint->cursor);
    json_out_string(json, "url", checkpoint->url);
    json_out_number(json, "bytes", checkpoint->bytes);
    json_out_number(json, "rows", checkpoint->rows);
    json_out_hex(json, "sha256", SPAN(checkpoint->sha256, sizeof checkpoint->sha256));
    json_out_string(json, "by", checkpoint->by);
    json_out_flag(json, "usable", checkpoint->usable);
    json_out_end(json, '}');
}

static void print_json(const struct ca_checkpoints *checkpoints)
{
    struct json_out json = {.indented = true};
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "checkpoints", '[');
    for (uint32_t i = 0; i < checkpoints->count; i++)
        write_checkpoint(&json, &checkpoints->at[i]);
    json_out_end(&json, ']');
    json_out_begin(&json, "building", '[');
    for (uint32_t i = 0; i < checkpoints->build_count; i++) {
        const struct ca_checkpoint_build *build = &checkpoints->builds[i];
        json_out_begin(&json, NULL, '{');
        json_out_string(&json, "scope", build->scope);
        json_out_number(&json, "id", build->id);
        json_out_string(&json, "by", build->by);
        json_out_time(&json, "until", "until_time", build->until);
        json_out_end(&json, '}');
    }
    json_out_end(&json, ']');
    json_out_number(&json, "first_id", checkpoints->first_id);
    json_out_end(&json, '}');
    json_out_print(&json);
}

static int list(struct ca *ca, const struct args *args)
{
    struct ca_checkpoints checkpoints;
    struct json_out line = {0};
    if (ca_checkpoints(ca, &checkpoints) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (args->output == OUTPUT_TABLE)
        print_table(&checkpoints);
    if (args->output == OUTPUT_JSON)
        print_json(&checkpoints);
    for (uint32_t i = 0; i < checkpoints.count && args->output == OUTPUT_NDJSON; i++) {
        write_checkpoint(&line, &checkpoints.at[i]);
        json_out_print(&line);
    }
    ca_checkpoints_close(&checkpoints);
    return EXIT_OK;
}

/* ---- get and remove -------------------------------------------------------------------------- */

static const char *scope_of(const struct args *args)
{
    return args->scope != NULL ? args->scope : "*";
}

static int get(struct ca *ca, const struct args *args)
{
    struct ca_checkpoint checkpoint;
    struct json_out json = {.indented = args->output == OUTPUT_JSON};
    if (ca_checkpoint_get(ca, scope_of(args), args->file, &checkpoint) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (args->output == OUTPUT_TABLE) {
        printf("%s\n", checkpoint.cursor);
        return EXIT_OK;
    }
    write_checkpoint(&json, &checkpoint);
    json_out_print(&json);
    return EXIT_OK;
}

static int remove_scope(struct ca *ca, const struct args *args)
{
    if (ca_checkpoint_drop(ca, NULL, scope_of(args), 0, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_checkpoint(const struct args *args)
{
    if (strcmp(args->action->name, "get") != 0)
        return args_run(args, NULL,
                        strcmp(args->action->name, "remove") == 0 ? remove_scope : list);
    if (args->file == NULL)
        return args_usage(
            args, "--file is missing; give the path to which the checkpoint should be written");
    return args_run(args, NULL, get);
}
