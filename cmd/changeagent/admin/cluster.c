/* cluster.c - the verb cluster: settings that are the same on every node. */
#include "cmd/changeagent/admin/erase_history.h"
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/verbs.h"
#include "common/json_out.h"
#include "common/quantity.h"
#include "protocol/tables/settings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Parses "name=value". Returns EXIT_OK, or the exit code of an error that it has reported. */
static int parse_setting(const struct args *args, const char *word, struct ca_setting *setting)
{
    const char *equals = strchr(word, '=');
    if (equals == NULL || equals == word || (size_t)(equals - word) >= sizeof setting->name)
        return args_usage(args, "'%s' is not NAME=VALUE", word);
    memcpy(setting->name, word, (size_t)(equals - word));
    enum unit unit = unit_of_name(setting->name);
    if (quantity_parse(SPAN_TEXT(equals + 1), unit, &setting->value))
        return EXIT_OK;
    return args_usage(args, "%s takes %s, not '%s'", setting->name, unit_describe(unit),
                      equals + 1);
}

/* Empty for a setting that only a newer server knows. */
static const char *description_of(const char *name)
{
    uint32_t row;
    const char *known, *description = "";
    uint64_t preset;
    if (settings_find(SPAN_TEXT(name), &row))
        (void)settings_row(&settings_default, row, &known, &preset, &description);
    return description;
}

static void print_table(const struct ca_settings *settings)
{
    struct grid table = {.alignment = "lr"};
    for (uint32_t i = 0; i < settings->count; i++) {
        grid_text(&table, settings->at[i].name);
        grid_number(&table, settings->at[i].value);
        grid_remark(&table, "%s", description_of(settings->at[i].name));
    }
    grid_flush(&table);
}

static void print_settings(const struct ca_settings *settings, enum output output)
{
    struct json_out json = {.spaced = true};
    if (output == OUTPUT_TABLE) {
        print_table(settings);
        return;
    }
    json_out_begin(&json, NULL, '{');
    for (uint32_t i = 0; i < settings->count; i++)
        json_out_number(&json, settings->at[i].name, settings->at[i].value);
    json_out_end(&json, '}');
    json_out_print(&json);
}

static int show(struct ca *ca, const struct args *args)
{
    struct ca_settings settings;
    if (ca_settings(ca, &settings) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_settings(&settings, args->output);
    return EXIT_OK;
}

static int set(struct ca *ca, const struct args *args)
{
    struct ca_setting settings[ARGS_WORDS_MAX] = {0};
    uint32_t count = args->word_count - 2;
    for (uint32_t i = 0; i < count; i++)
        if (parse_setting(args, args->words[i + 2], &settings[i]) != EXIT_OK)
            return EXIT_USAGE;
    if (ca_settings_set(ca, settings, count, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return show(ca, args);
}

int verb_cluster(const struct args *args)
{
    if (strcmp(args->action->name, "erase-history") == 0)
        return args_run(args, &(struct ca_options){.linearizable = true}, erase_history);
    return args_run(args, NULL, strcmp(args->action->name, "config set") == 0 ? set : show);
}
