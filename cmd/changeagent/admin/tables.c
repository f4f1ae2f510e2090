/* tables.c - the verbs holder, rule, consumer and validator, and the output of the verb client. */
#include "cmd/changeagent/point.h"
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_name.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/verbs.h"
#include "common/clock.h"
#include "common/json_out.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "delivery/format/release_plan.h"
#include "delivery/rollout/consumer_list.h"
#include "doctor/status_counter.h"
#include "doctor/validator_state.h"
#include "protocol/log/tag.h"
#include "protocol/log/terms.h"
#include "protocol/tables/selector.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* ---- lists ----------------------------------------------------------------------------------- */

/* Writes one row of a list as an object. */
typedef void write_row(struct json_out *json, const void *list, uint32_t row);

/* A document with all rows and the first and last id of the log (each may be NULL), or a line for
 * each row. */
static void write_rows(const void *list, uint32_t count, write_row *write, enum output output,
                       const char *name, const uint64_t *first_id, const uint64_t *last_id)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (json.indented) {
        json_out_begin(&json, NULL, '{');
        json_out_begin(&json, name, '[');
    }
    for (uint32_t i = 0; i < count; i++) {
        write(&json, list, i);
        if (!json.indented)
            json_out_print(&json);
    }
    if (!json.indented)
        return;
    json_out_end(&json, ']');
    if (first_id != NULL)
        json_out_number(&json, "first_id", *first_id);
    if (last_id != NULL)
        json_out_number(&json, "last_id", *last_id);
    json_out_end(&json, '}');
    json_out_print(&json);
}

/* 0 means that the rule, or the client, has no such limit. */
static void add_limit(struct grid *table, uint64_t value)
{
    if (value == 0)
        grid_text(table, "-");
    else
        grid_number(table, value);
}

/* ---- holders --------------------------------------------------------------------------------- */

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
        write_rows(holders, holders->count, write_holder, output, "holders", &holders->first_id,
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

/* ---- key prefixes of rules and validators ---------------------------------------------------- */

/* Returns false after it has reported an invalid --prefix. */
static bool check_prefix(const struct args *args)
{
    const char *reason = "the prefix of a rule or validator can have at most 63 bytes";
    struct span prefix = SPAN_TEXT(args->prefix);
    if (prefix.size <= SELECTOR_PREFIX_MAX && key_prefix_check(prefix, &reason))
        return true;
    return ARGS_REJECT(args, "--prefix '%s': %s", args->prefix, reason);
}

/* A server of an earlier release takes a body with a prefix for a malformed one. */
static int fail_with_prefix(struct ca *ca)
{
    const struct ca_error *error = ca_last_error(ca);
    int code = args_fail(error);
    if (strcmp(error->name, "E_BAD_REQUEST") == 0 && strncmp(error->detail, "body:", 5) == 0)
        print_stderr("--prefix needs cluster.feature_level 4; upgrade all servers");
    return code;
}

static void add_selector(struct grid *table, const char *tag, const char *prefix)
{
    SCOPED(bytes) cell = {0};
    if (prefix[0] != '\0')
        bytes_append_span(&cell, SPAN_TEXT("prefix "));
    print_name_append(&cell, SPAN_TEXT(prefix[0] != '\0' ? prefix : tag[0] != '\0' ? tag : "-"));
    grid_span(table, bytes_span(&cell));
}

/* ---- rules ----------------------------------------------------------------------------------- */

struct all_rules {
    struct ca_rules of_tags;
    struct ca_prefix_rules of_prefixes;
};

/* The rules of prefixes follow those of tags. Sets `prefix` to "" for the rule of a tag. */
static struct ca_rule rule_at(const struct all_rules *rules, uint32_t row, const char **prefix)
{
    *prefix = "";
    if (row < rules->of_tags.count)
        return rules->of_tags.at[row];
    const struct ca_prefix_rule *rule = &rules->of_prefixes.at[row - rules->of_tags.count];
    *prefix = rule->prefix;
    return (struct ca_rule){.changes_s = rule->changes_s, .bytes_s = rule->bytes_s};
}

static void add_rule(struct grid *table, const struct all_rules *rules, uint32_t row)
{
    const char *prefix;
    const struct ca_rule rule = rule_at(rules, row, &prefix);
    add_selector(table, rule.tag, prefix);
    add_limit(table, rule.keep_s);
    add_limit(table, rule.changes_s);
    add_limit(table, rule.bytes_s);
    grid_end_row(table);
}

static void write_rule(struct json_out *json, const void *list, uint32_t row)
{
    const char *prefix;
    const struct ca_rule rule = rule_at(list, row, &prefix);
    json_out_begin(json, NULL, '{');
    json_out_string(json, "tag", rule.tag);
    json_out_number(json, "keep_s", rule.keep_s);
    json_out_number(json, "changes_s", rule.changes_s);
    json_out_number(json, "bytes_s", rule.bytes_s);
    if (prefix[0] != '\0')
        json_out_string(json, "prefix", prefix);
    json_out_end(json, '}');
}

static void print_rules(const struct all_rules *rules, enum output output)
{
    uint32_t count = rules->of_tags.count + rules->of_prefixes.count;
    if (output != OUTPUT_TABLE) {
        write_rows(rules, count, write_rule, output, "rules", &rules->of_tags.first_id, NULL);
        return;
    }
    struct grid table = {.alignment = "lrrr"};
    grid_heading(&table, "tag\tkeep, s\tchanges/s\tbytes/s");
    for (uint32_t i = 0; i < count; i++)
        add_rule(&table, rules, i);
    grid_flush(&table);
}

static int list_rules(struct ca *ca, const struct args *args)
{
    struct all_rules rules;
    if (ca_rules(ca, &rules.of_tags) != CA_OK || ca_prefix_rules(ca, &rules.of_prefixes) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_rules(&rules, args->output);
    return EXIT_OK;
}

/* "0" removes the retention of the rule; a duration cannot be 0. */
static bool read_keep(const char *text, uint64_t *keep_s)
{
    *keep_s = text == NULL ? CA_UNCHANGED : 0;
    return text == NULL || strcmp(text, "0") == 0 || duration_parse(text, keep_s);
}

static int set_prefix_rule(struct ca *ca, const struct args *args)
{
    struct ca_prefix_rule rule = {.changes_s = args->has_changes_s ? args->changes_s : CA_UNCHANGED,
                                  .bytes_s = args->has_bytes_s ? args->bytes_s : CA_UNCHANGED};
    if (args->keep != NULL)
        return args_usage(args, "--keep needs a tag; a rule for a prefix can only limit rates");
    if (!args->has_changes_s && !args->has_bytes_s)
        return args_usage(
            args,
            "there is nothing to set; give a rate with --changes-per-second or --bytes-per-second");
    if (!check_prefix(args))
        return EXIT_USAGE;
    memcpy(rule.prefix, args->prefix, strlen(args->prefix));
    if (ca_prefix_rule_set(ca, &rule, NULL) != CA_OK)
        return fail_with_prefix(ca);
    return list_rules(ca, args);
}

static int set_rule(struct ca *ca, const struct args *args)
{
    const char *tag = args->words[1], *reason;
    if (args->prefix != NULL)
        return set_prefix_rule(ca, args);
    struct ca_rule rule = {.changes_s = args->has_changes_s ? args->changes_s : CA_UNCHANGED,
                           .bytes_s = args->has_bytes_s ? args->bytes_s : CA_UNCHANGED};
    if (!read_keep(args->keep, &rule.keep_s))
        return args_usage(args,
                          "--keep takes whole seconds, such as 90s, 12h or 365d, or 0; not '%s'",
                          args->keep);
    if (args->keep == NULL && !args->has_changes_s && !args->has_bytes_s)
        return args_usage(
            args,
            "there is nothing to set; give --keep, --changes-per-second or --bytes-per-second");
    if (!tag_check_term(SPAN_TEXT(tag), &reason))
        return args_usage(args, "'%s': %s", tag, reason);
    if (strlen(tag) >= sizeof rule.tag)
        return args_usage(args, "the tag '%s' is too long for a rule; the limit is 64 bytes", tag);
    memcpy(rule.tag, tag, strlen(tag));
    if (ca_rule_set(ca, &rule, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list_rules(ca, args);
}

static int remove_rule(struct ca *ca, const struct args *args)
{
    if (args->prefix != NULL && ca_prefix_rule_remove(ca, args->prefix, NULL) != CA_OK)
        return fail_with_prefix(ca);
    if (args->prefix == NULL && ca_rule_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list_rules(ca, args);
}

int verb_rule(const struct args *args)
{
    bool names_rule = strcmp(args->action->name, "list") != 0;
    if (names_rule && (args->words[1] != NULL) == (args->prefix != NULL))
        return args_usage(args, "give either TAG or --prefix PREFIX");
    return args_run_table(args, list_rules, set_rule, remove_rule);
}

/* ---- consumers ------------------------------------------------------------------------------- */

static void write_consumer(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_consumer_page *page = list;
    const struct ca_consumer_info *consumer = &page->at[row];
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", consumer->name);
    json_out_number(json, "position", consumer->position);
    json_out_number(json, "lag", sub_or_zero(page->last_id, consumer->position));
    json_out_time(json, "acked", "acked_time", consumer->acked);
    json_out_number(json, "hold_s", consumer->hold_s);
    if (consumer->prefix != NULL)
        json_out_string(json, "prefix", consumer->prefix);
    if (consumer->failure != NULL) {
        json_out_string(json, "failure", consumer->failure);
        json_out_number(json, "failed_at", consumer->failed_at);
    }
    consumer_list_write_details(json, consumer);
    json_out_end(json, '}');
}

/* The last column is empty unless the consumer is a watcher. */
static void add_consumer(struct grid *table, const struct ca_consumer_page *page,
                         const struct ca_consumer_info *consumer)
{
    grid_text(table, consumer->name);
    grid_number(table, consumer->position);
    grid_number(table, sub_or_zero(page->last_id, consumer->position));
    grid_time(table, consumer->acked);
    if (consumer->hold_s > 0)
        grid_time(table, consumer->acked + consumer->hold_s * 1000000000);
    else
        grid_text(table, "-");
    if (consumer->prefix != NULL)
        grid_name(table, SPAN_TEXT(consumer->prefix[0] != '\0' ? consumer->prefix : "(all keys)"));
    if (consumer->is_rejected && consumer->failure != NULL)
        grid_remark(table, "cannot report: %s", consumer->failure);
    else if (consumer->is_starting)
        grid_remark(table, "starting");
    else if (release_plan_is_watched(consumer->prefix) &&
             (consumer->flags & RELEASE_ANSWER_SIGNED_OFF) != 0)
        grid_remark(table, "signed off during a release; the name will expire");
    else if (consumer->failure != NULL && consumer->live > 0)
        grid_remark(table, "failed at %" PRIu64 ", with the files of %" PRIu64 ": %s",
                    consumer->failed_at, consumer->live, consumer->failure);
    else if (consumer->failure != NULL)
        grid_remark(table, "failed at %" PRIu64 ": %s", consumer->failed_at, consumer->failure);
    else
        grid_end_row(table);
}

static void print_consumers(const struct ca_consumer_page *page)
{
    bool has_watchers = false;
    for (uint32_t i = 0; i < page->count; i++)
        has_watchers |= page->at[i].prefix != NULL;
    struct grid table = {.alignment = "lrr"};
    grid_heading(&table, has_watchers ? "name\tposition\tlag\tseen\theld until\tprefix"
                                      : "name\tposition\tlag\tseen\theld until");
    for (uint32_t i = 0; i < page->count; i++)
        add_consumer(&table, page, &page->at[i]);
    grid_flush(&table);
}

static int show_list(const struct consumer_list *list, const struct args *args)
{
    if (args->output == OUTPUT_TABLE)
        print_consumers(&list->all);
    else
        write_rows(&list->all, list->all.count, write_consumer, args->output, "consumers",
                   &list->all.first_id, &list->all.last_id);
    return EXIT_OK;
}

static int show_consumers(struct ca *ca, const struct args *args, const char *pattern)
{
    SCOPED(consumer_list) list = {0};
    if (consumer_list_read(&list, ca, pattern, 0) != CA_OK)
        return args_fail(ca_last_error(ca));
    return show_list(&list, args);
}

/* Shows all consumers, or in a large fleet only the one that has changed. */
static int show_changed(struct ca *ca, const struct args *args)
{
    SCOPED(consumer_list) list = {.enough = 10000};
    if (consumer_list_read(&list, ca, NULL, 0) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list.all.count > list.enough ? show_consumers(ca, args, args->words[1])
                                        : show_list(&list, args);
}

static int list_consumers(struct ca *ca, const struct args *args)
{
    return show_consumers(ca, args, args->word_count > 1 ? args->words[1] : NULL);
}

/* A follower reads its position only when it starts. */
static void warn_if_running(struct ca *ca, const char *name)
{
    enum { RECENT_S = 30 };
    SCOPED(consumer_list) list = {0};
    if (consumer_list_read(&list, ca, name, 0) != CA_OK || list.all.count == 0)
        return;
    uint64_t recent = ca_log_time(ca) - RECENT_S * UINT64_C(1000000000);
    if (strcmp(list.all.at[0].name, name) == 0 && list.all.at[0].acked > recent)
        print_stderr("warning: %s has stored its position within the last %d s; if it is still "
                     "running, it overwrites this change, so stop it first",
                     name, RECENT_S);
}

static int set_consumer(struct ca *ca, const struct args *args)
{
    uint64_t hold_s = CA_UNCHANGED, position = CA_UNCHANGED;
    if (args->position == NULL && args->for_time == NULL)
        return args_usage(args, "--position or --for is missing");
    if (args->for_time != NULL && strcmp(args->for_time, "0") == 0)
        hold_s = 0;
    else if (args->for_time != NULL && !duration_parse(args->for_time, &hold_s))
        return args_usage(args, "--for takes whole seconds, such as 90s, 1h or 2d, not '%s'",
                          args->for_time);
    int exit = point_find_id(ca, args, "--position", args->position, &position);
    if (exit != EXIT_OK)
        return exit;
    if (args->position != NULL)
        warn_if_running(ca, args->words[1]);
    if (ca_consumer_set(ca, args->words[1], position, hold_s, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return show_changed(ca, args);
}

/* Removes the names NAME.release of the machines that match, or releases would still call them.
 * Returns CA_NOT_FOUND if there is none. */
static enum ca_code remove_release_names(struct ca *ca, const char *pattern)
{
    SCOPED(consumer_list) list = {0};
    char names[2 * RELEASE_NAME_SIZE - 1]; /* the longest pattern */
    bool has_removed = false;
    if (strlen(pattern) + sizeof RELEASE_CONSUMER_SUFFIX > sizeof names)
        return CA_NOT_FOUND;
    snprintf(names, sizeof names, "%s" RELEASE_CONSUMER_SUFFIX, pattern);
    enum ca_code code = consumer_list_read(&list, ca, names, 0);
    for (uint32_t i = 0; (code == CA_OK || code == CA_NOT_FOUND) && i < list.all.count; i++) {
        if (!release_plan_is_watched(list.all.at[i].prefix))
            continue;
        code = ca_consumer_remove(ca, list.all.at[i].name, NULL);
        has_removed |= code == CA_OK;
    }
    if (code != CA_OK && code != CA_NOT_FOUND)
        return code;
    return has_removed ? CA_OK : CA_NOT_FOUND;
}

/* A script may remove NAME and then NAME.release, which the first command has already removed. */
static bool is_release_name(const char *pattern)
{
    return span_ends_with(SPAN_TEXT(pattern), SPAN_TEXT(RELEASE_CONSUMER_SUFFIX));
}

/* A watcher reports again, but the position of a follower would be lost for good. */
static int remove_matching(struct ca *ca, const struct args *args, const char *pattern)
{
    SCOPED(consumer_list) list = {0};
    uint32_t removed = 0, followers = 0;
    struct ca_error denial = {0}; /* a client also sees watchers that it does not own */
    enum ca_code code = consumer_list_read(&list, ca, pattern, 0);
    for (uint32_t i = 0; code == CA_OK && i < list.all.count; i++) {
        followers += list.all.at[i].prefix == NULL;
        if (list.all.at[i].prefix == NULL)
            continue;
        code = ca_consumer_remove(ca, list.all.at[i].name, NULL);
        removed += code == CA_OK;
        bool is_denied =
            code != CA_OK && strcmp(ca_last_error(ca)->name, err_name(ERR_DENIED)) == 0;
        if (is_denied)
            denial = *ca_last_error(ca);
        code = code == CA_NOT_FOUND || is_denied ? CA_OK : code;
    }
    if (removed > 0)
        print_stderr("removed %u of %u consumers; if one of them is still running, rollouts ignore "
                     "it until it reports again",
                     removed, list.all.count);
    if (followers > 0)
        print_stderr("kept %u of the consumers, because their stored positions would be lost; to "
                     "remove one, give its exact name",
                     followers);
    if (code != CA_OK || denial.code != CA_OK)
        return args_fail(code != CA_OK ? ca_last_error(ca) : &denial);
    code = remove_release_names(ca, pattern);
    if (code != CA_OK && code != CA_NOT_FOUND)
        return args_fail(ca_last_error(ca));
    if (list.all.count > 0 || code == CA_OK || is_release_name(pattern))
        return show_consumers(ca, args, pattern);
    print_stderr("no consumer matches '%s'; see: changeagent consumer list", pattern);
    return EXIT_NOT_FOUND;
}

static int remove_consumer(struct ca *ca, const struct args *args)
{
    if (strpbrk(args->words[1], "*?") != NULL)
        return remove_matching(ca, args, args->words[1]);
    warn_if_running(ca, args->words[1]);
    enum ca_code code = ca_consumer_remove(ca, args->words[1], NULL);
    const struct ca_error error = *ca_last_error(ca);
    if (code != CA_OK && code != CA_NOT_FOUND)
        return args_fail(&error);
    enum ca_code release_code = remove_release_names(ca, args->words[1]);
    if (release_code != CA_OK && release_code != CA_NOT_FOUND)
        return args_fail(ca_last_error(ca));
    if (code == CA_NOT_FOUND && release_code == CA_NOT_FOUND && !is_release_name(args->words[1]))
        return args_fail(&error);
    return show_changed(ca, args);
}

int verb_consumer(const struct args *args)
{
    return args_run_table(args, list_consumers, set_consumer, remove_consumer);
}

/* ---- validators ------------------------------------------------------------------------------ */

static void add_validator(struct grid *table, const struct ca_validator *validator,
                          const struct ca_status *leader)
{
    static const char *const states[] = {
        [VALIDATOR_UNKNOWN] = "-", [VALIDATOR_UP] = "up", [VALIDATOR_DOWN] = "down"};
    static const char *const names[] = {"asked", "rejected", "failed"};
    grid_text(table, validator->name);
    add_selector(table, validator->tag, validator->prefix);
    grid_text(table, validator->accepts_on_failure ? "accept" : "refuse");
    grid_text(table, states[validator_state(leader, validator)]);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        grid_number(table, validator_state_counter(leader, validator, names[i]));
    grid_remark(table, "%s", validator->url);
}

static void write_validator(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_validator *validator = &((const struct ca_validators *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", validator->name);
    json_out_string(json, "url", validator->url);
    json_out_string(json, "tag", validator->tag);
    json_out_string(json, "secret", validator->secret);
    json_out_number(json, "timeout_ms", validator->timeout_ms);
    json_out_number(json, "on_failure", validator->accepts_on_failure);
    if (validator->prefix[0] != '\0')
        json_out_string(json, "prefix", validator->prefix);
    json_out_end(json, '}');
}

/* `leader` has the counters of the validators; NULL: it is not known. */
static void print_validators(const struct ca_validators *validators, const struct ca_status *leader,
                             enum output output)
{
    if (output != OUTPUT_TABLE) {
        write_rows(validators, validators->count, write_validator, output, "validators", NULL,
                   NULL);
        return;
    }
    struct grid table = {.alignment = "llllrrr"};
    grid_heading(&table, "name\ttag\ton failure\tstate\tasked\trejected\tfailed\turl");
    for (uint32_t i = 0; i < validators->count; i++)
        add_validator(&table, &validators->at[i], leader);
    grid_flush(&table);
}

static int list_validators(struct ca *ca, const struct args *args)
{
    struct ca_validators validators;
    struct ca_status status = {0};
    if (ca_validators(ca, &validators) != CA_OK)
        return args_fail(ca_last_error(ca));
    /* The leader asks, so only its status has the counters. */
    bool has_leader = args->output == OUTPUT_TABLE && validators.count > 0 &&
                      ca_status(ca, -1, &status) == CA_OK && strcmp(status.role, "leader") == 0;
    print_validators(&validators, has_leader ? &status : NULL, args->output);
    ca_status_close(&status);
    return EXIT_OK;
}

static void warn_if_selector_replaced(const struct ca_validator *former, const struct args *args)
{
    bool had_prefix = former->prefix[0] != '\0';
    const char *old = had_prefix ? former->prefix : former->tag;
    const char *given = args->prefix != NULL ? args->prefix : args->tag;
    if (strcmp(former->name, args->words[1]) != 0 || given == NULL || *given == '\0' ||
        *old == '\0')
        return;
    if (had_prefix ? args->prefix == NULL || !string_starts_with(old, given)
                   : args->tag == NULL || strcmp(old, given) != 0)
        print_stderr("warning: %s no longer checks the %s %s; to check both, set two "
                     "validators",
                     former->name, had_prefix ? "prefix" : "tag", old);
}

static int set_validator(struct ca *ca, const struct args *args)
{
    struct ca_validator_change change = {
        .name = args->words[1],
        .url = args->url,
        .tag = args->tag,
        .secret = args->secret,
        .timeout_ms = args->check_timeout_ms,
        .accepts_on_failure = CA_UNCHANGED,
    };
    if (args->on_failure != NULL && strcmp(args->on_failure, "accept") != 0 &&
        strcmp(args->on_failure, "refuse") != 0)
        return args_usage(args, "--on-failure takes accept or refuse, not '%s'", args->on_failure);
    if (args->on_failure != NULL)
        change.accepts_on_failure = args->on_failure[0] == 'a';
    if (args->tag != NULL && args->prefix != NULL)
        return args_usage(args, "give either --tag or --prefix; to check both, set two validators");
    if (args->prefix != NULL && args->prefix[0] != '\0' && !check_prefix(args))
        return EXIT_USAGE;
    struct ca_validators former;
    if (ca_validators(ca, &former) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (ca_validator_set_prefix(ca, &change, args->prefix, NULL) != CA_OK)
        return args->prefix != NULL ? fail_with_prefix(ca) : args_fail(ca_last_error(ca));
    for (uint32_t i = 0; i < former.count; i++)
        warn_if_selector_replaced(&former.at[i], args);
    return list_validators(ca, args);
}

static int remove_validator(struct ca *ca, const struct args *args)
{
    if (ca_validator_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list_validators(ca, args);
}

int verb_validator(const struct args *args)
{
    return args_run_table(args, list_validators, set_validator, remove_validator);
}

/* ---- clients --------------------------------------------------------------------------------- */

static void add_client(struct grid *table, const struct ca_client *client)
{
    grid_text(table, client->name);
    grid_text(table, client->key);
    add_limit(table, client->changes_s);
    add_limit(table, client->bytes_s);
    grid_remark(table, "%s", client->is_operator ? "operator" : "");
}

static void write_client(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_client *client = &((const struct ca_clients *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", client->name);
    json_out_string(json, "key", client->key);
    json_out_number(json, "changes_s", client->changes_s);
    json_out_number(json, "bytes_s", client->bytes_s);
    json_out_flag(json, "operator", client->is_operator != 0);
    json_out_end(json, '}');
}

static uint64_t end_ns(const struct ca_revocation *revocation)
{
    uint64_t ns;
    bool is_too_large = __builtin_mul_overflow(revocation->until_s, UINT64_C(1000000000), &ns);
    return is_too_large ? UINT64_MAX : ns;
}

static void print_revocations(const struct ca_revocations *revocations)
{
    struct grid table = {0};
    if (revocations->count == 0)
        return;
    grid_end_row(&table);
    grid_heading(&table, "revoked keys begin with\tend of the certificate");
    for (uint32_t i = 0; i < revocations->count; i++) {
        grid_text(&table, revocations->at[i].key);
        grid_time(&table, end_ns(&revocations->at[i]));
        grid_end_row(&table);
    }
    grid_flush(&table);
}

static void write_clients(const struct ca_clients *clients,
                          const struct ca_revocations *revocations)
{
    struct json_out json = {.indented = true};
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "clients", '[');
    for (uint32_t i = 0; i < clients->count; i++)
        write_client(&json, clients, i);
    json_out_end(&json, ']');
    json_out_begin(&json, "revoked", '[');
    for (uint32_t i = 0; i < revocations->count; i++) {
        json_out_begin(&json, NULL, '{');
        json_out_string(&json, "key", revocations->at[i].key);
        json_out_time(&json, "until", "until_time", end_ns(&revocations->at[i]));
        json_out_end(&json, '}');
    }
    json_out_end(&json, ']');
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_clients(const struct ca_clients *clients, const struct ca_revocations *revocations,
                   enum output output)
{
    if (output == OUTPUT_JSON) {
        write_clients(clients, revocations);
        return;
    }
    if (output == OUTPUT_NDJSON) {
        write_rows(clients, clients->count, write_client, output, "clients", NULL, NULL);
        return;
    }
    struct grid table = {.alignment = "llrr"};
    grid_heading(&table, "name\tpublic key\tchanges/s\tbytes/s");
    for (uint32_t i = 0; i < clients->count; i++)
        add_client(&table, &clients->at[i]);
    grid_flush(&table);
    print_revocations(revocations);
}
