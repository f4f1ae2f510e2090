/* consumer.c - the verb consumer: the places that programs keep in the cluster. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/admin/subcommands.h"
#include "cmd/changeagent/time_parse.h"
#include "cmd/changeagent/verbs.h"
#include "common/err.h"
#include "common/json_out.h"
#include "common/time_text.h"

#include <stdio.h>
#include <string.h>

static uint64_t lag_of(const struct ca_consumers *consumers, const struct ca_consumer *consumer)
{
    return consumers->last_id > consumer->position ? consumers->last_id - consumer->position : 0;
}

static uint64_t held_until(const struct ca_consumer *consumer)
{
    return consumer->hold_s > 0 ? consumer->acked + consumer->hold_s * 1000000000 : 0;
}

static void write_json(const struct ca_consumers *consumers, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_JSON) {
        json_out_begin(&json, NULL, '{');
        json_out_begin(&json, "consumers", '[');
    }
    for (uint32_t i = 0; i < consumers->count; i++) {
        const struct ca_consumer *consumer = &consumers->at[i];
        json_out_begin(&json, NULL, '{');
        json_out_text(&json, "name", SPAN_TEXT(consumer->name));
        json_out_number(&json, "position", consumer->position);
        json_out_number(&json, "lag", lag_of(consumers, consumer));
        json_out_time(&json, "acked", "acked_time", consumer->acked);
        json_out_number(&json, "hold_s", consumer->hold_s);
        json_out_end(&json, '}');
        if (output == OUTPUT_NDJSON)
            json_out_print(&json);
    }
    if (output == OUTPUT_JSON) {
        json_out_end(&json, ']');
        json_out_number(&json, "first_id", consumers->first_id);
        json_out_number(&json, "last_id", consumers->last_id);
        json_out_end(&json, '}');
        json_out_print(&json);
    }
}

static void print_rows(const struct ca_consumers *consumers)
{
    char seen[TIME_TEXT_SIZE], until[TIME_TEXT_SIZE];
    printf("%-32s  %12s  %10s  %-20s  %s\n", "name", "position", "lag", "seen", "held until");
    for (uint32_t i = 0; i < consumers->count; i++) {
        const struct ca_consumer *consumer = &consumers->at[i];
        time_text(consumer->acked, seen);
        time_text(held_until(consumer), until);
        print_cell(consumer->name, 32);
        printf("  %12llu  %10llu  %.19sZ  %.*s%s\n", (unsigned long long)consumer->position,
               (unsigned long long)lag_of(consumers, consumer), seen, consumer->hold_s > 0 ? 19 : 0,
               until, consumer->hold_s > 0 ? "Z" : "-");
    }
}

static int list(struct ca *ca, const struct args *args)
{
    struct ca_consumers consumers;
    if (ca_consumers(ca, &consumers) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (args->output == OUTPUT_TABLE)
        print_rows(&consumers);
    else
        write_json(&consumers, args->output);
    ca_consumers_close(&consumers);
    return EXIT_OK;
}

/* A follower reads its position only when it starts. */
static void warn_if_running(struct ca *ca, const char *name)
{
    enum { RECENT_S = 30 };
    struct ca_consumers consumers;
    if (ca_consumers(ca, &consumers) != CA_OK)
        return;
    uint64_t recent = ca_log_time(ca) - RECENT_S * UINT64_C(1000000000);
    for (uint32_t i = 0; i < consumers.count; i++)
        if (strcmp(consumers.at[i].name, name) == 0 && consumers.at[i].acked > recent)
            print_stderr("warning: %s has stored its position within the last %d s; if it is still "
                         "running, it overwrites this change, so stop it first",
                         name, RECENT_S);
    ca_consumers_close(&consumers);
}

static int set(struct ca *ca, const struct args *args)
{
    uint64_t hold_s = CA_UNCHANGED;
    if (!args->has_position && args->for_time == NULL)
        return args_usage(args, "--position or --for is missing");
    if (args->for_time != NULL && strcmp(args->for_time, "0") == 0)
        hold_s = 0;
    else if (args->for_time != NULL && !duration_parse(args->for_time, &hold_s))
        return args_usage(args, "--for takes whole seconds, such as 90s, 1h or 2d, not '%s'",
                          args->for_time);
    if (args->has_position)
        warn_if_running(ca, args->words[1]);
    if (ca_consumer_set(ca, args->words[1], args->has_position ? args->position : CA_UNCHANGED,
                        hold_s, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

static int remove_consumer(struct ca *ca, const struct args *args)
{
    warn_if_running(ca, args->words[1]);
    if (ca_consumer_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_consumer(const struct args *args)
{
    static const struct subcommands subcommands = {list, set, remove_consumer};
    return subcommands_run(&subcommands, args);
}
