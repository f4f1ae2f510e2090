/* cluster.c - the verb cluster: settings that are the same on every node. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/json_out.h"
#include "common/text.h"
#include "protocol/tables/settings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Parses "name=number". Units are not accepted: the name of a setting contains its unit. */
static bool parse_setting(const char *word, struct ca_setting *setting)
{
    const char *equals = strchr(word, '=');
    if (equals == NULL || equals == word || (size_t)(equals - word) >= sizeof setting->name)
        return false;
    memcpy(setting->name, word, (size_t)(equals - word));
    return parse_u64(SPAN_TEXT(equals + 1), &setting->value);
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

static void print_setting(const struct ca_setting *setting)
{
    print_cell(setting->name, 24);
    printf(" %12" PRIu64 "  %s\n", setting->value, description_of(setting->name));
}

static void print_settings(const struct ca_settings *settings, enum output output)
{
    struct json_out json = {.spaced = true};
    if (output == OUTPUT_TABLE) {
        for (uint32_t i = 0; i < settings->count; i++)
            print_setting(&settings->at[i]);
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
        if (!parse_setting(args->words[i + 2], &settings[i]))
            return args_usage(args, "'%s' is not NAME=NUMBER", args->words[i + 2]);
    if (ca_settings_set(ca, settings, count, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return show(ca, args);
}

int verb_cluster(const struct args *args)
{
    struct ca *ca;
    if (args_open(args, NULL, &ca) != CA_OK)
        return EXIT_USAGE;
    int exit = strcmp(args->action->name, "config set") == 0 ? set(ca, args) : show(ca, args);
    ca_close(ca);
    return print_flush() ? exit : EXIT_SYSTEM;
}
