/* print_config.c - holders, rules and clients, as tables and as JSON. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/status_counter.h"
#include "common/clock.h"
#include "common/json_out.h"
#include "common/time_text.h"

#include <inttypes.h>
#include <time.h>

/* ---- lists ------------------------------------------------------------------------------------
 */

/* Writes one row of a list as an object. */
typedef void write_row(struct json_out *json, const void *list, uint32_t row);

/* A document with all rows and the first id that is kept (may be NULL), or a line for each. */
static void write_rows(const void *list, uint32_t count, write_row *write, enum output output,
                       const char *name, const uint64_t *first_id)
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
    json_out_end(&json, '}');
    json_out_print(&json);
}

/* 0 means that the rule, or the client, has no such limit. */
static const char *number_or_dash(uint64_t value, char text[24])
{
    if (value == 0)
        return "-";
    snprintf(text, 24, "%" PRIu64, value);
    return text;
}

/* ---- holders ----------------------------------------------------------------------------------
 */

static void print_holder(const struct ca_holder *holder, uint64_t log_ahead_ns)
{
    uint64_t end = holder->until > log_ahead_ns ? holder->until - log_ahead_ns : 0;
    time_t seconds = (time_t)(end / 1000000000u);
    struct tm utc;
    char text[32] = "-";
    if (gmtime_r(&seconds, &utc) != NULL)
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc);
    print_cell(holder->name, 32);
    printf("  %12" PRIu64 "  %-20s%s\n", holder->from, text,
           end <= clock_wall_ns(NULL) ? "  ended" : "");
}

static void write_holder(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_holder *holder = &((const struct ca_holders *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_text(json, "name", SPAN_TEXT(holder->name));
    json_out_number(json, "from", holder->from);
    json_out_time(json, "until", "until_time", holder->until);
    json_out_end(json, '}');
}

void print_holders(const struct ca_holders *holders, uint64_t log_ahead_ns, enum output output)
{
    if (output != OUTPUT_TABLE) {
        write_rows(holders, holders->count, write_holder, output, "holders", &holders->first_id);
        return;
    }
    printf("%-32s  %12s  %s\n", "name", "from", "until");
    for (uint32_t i = 0; i < holders->count; i++)
        print_holder(&holders->at[i], log_ahead_ns);
}

/* ---- rules ------------------------------------------------------------------------------------
 */

static void print_rule(const struct ca_rule *rule)
{
    char keep[24], changes[24], bytes[24];
    print_cell(rule->tag, 32);
    printf("  %12s  %12s  %14s\n", number_or_dash(rule->keep_s, keep),
           number_or_dash(rule->changes_s, changes), number_or_dash(rule->bytes_s, bytes));
}

static void write_rule(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_rule *rule = &((const struct ca_rules *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_text(json, "tag", SPAN_TEXT(rule->tag));
    json_out_number(json, "keep_s", rule->keep_s);
    json_out_number(json, "changes_s", rule->changes_s);
    json_out_number(json, "bytes_s", rule->bytes_s);
    json_out_end(json, '}');
}

void print_rules(const struct ca_rules *rules, enum output output)
{
    if (output != OUTPUT_TABLE) {
        write_rows(rules, rules->count, write_rule, output, "rules", &rules->first_id);
        return;
    }
    printf("%-32s  %12s  %12s  %14s\n", "tag", "keep, s", "changes/s", "bytes/s");
    for (uint32_t i = 0; i < rules->count; i++)
        print_rule(&rules->at[i]);
}

/* ---- validators -------------------------------------------------------------------------------
 */

static uint64_t validator_counter(const struct ca_status *leader,
                                  const struct ca_validator *validator, const char *name)
{
    char text[sizeof validator->name + 24];
    snprintf(text, sizeof text, "validator.%s.%s", validator->name, name);
    return status_counter(leader, "consensus", text);
}

/* The leader reports on a new validator only after a moment. Until then it has no counters. */
static const char *validator_state(const struct ca_status *leader,
                                   const struct ca_validator *validator)
{
    if (leader == NULL)
        return "-";
    if (validator_counter(leader, validator, "up"))
        return "up";
    return validator_counter(leader, validator, "failed") > 0 ? "down" : "-";
}

static void print_validator(const struct ca_validator *validator, const struct ca_status *leader)
{
    static const char *const names[] = {"asked", "rejected", "failed"};
    print_cell(validator->name, 20);
    printf("  ");
    print_cell(validator->tag[0] != '\0' ? validator->tag : "-", 20);
    printf("  %-10s  %-5s", validator->accepts_on_failure ? "accept" : "refuse",
           validator_state(leader, validator));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        printf("  %8" PRIu64, leader != NULL ? validator_counter(leader, validator, names[i]) : 0);
    printf("  ");
    print_cell(validator->url, 0);
    printf("\n");
}

static void write_validator(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_validator *validator = &((const struct ca_validators *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_text(json, "name", SPAN_TEXT(validator->name));
    json_out_text(json, "url", SPAN_TEXT(validator->url));
    json_out_text(json, "tag", SPAN_TEXT(validator->tag));
    json_out_text(json, "secret", SPAN_TEXT(validator->secret));
    json_out_number(json, "timeout_ms", validator->timeout_ms);
    json_out_number(json, "on_failure", validator->accepts_on_failure);
    json_out_end(json, '}');
}

void print_validators(const struct ca_validators *validators, const struct ca_status *leader,
                      enum output output)
{
    if (output != OUTPUT_TABLE) {
        write_rows(validators, validators->count, write_validator, output, "validators", NULL);
        return;
    }
    printf("%-20s  %-20s  %-10s  %-5s  %8s  %8s  %8s  %s\n", "name", "tag", "on failure", "state",
           "asked", "rejected", "failed", "url");
    for (uint32_t i = 0; i < validators->count; i++)
        print_validator(&validators->at[i], leader);
}

/* ---- clients ----------------------------------------------------------------------------------
 */

static void print_client(const struct ca_client *client)
{
    char changes[24], bytes[24];
    print_cell(client->name, 32);
    printf("  ");
    print_cell(client->key, 40);
    printf("  %12s  %14s%s\n", number_or_dash(client->changes_s, changes),
           number_or_dash(client->bytes_s, bytes), client->is_operator ? "  operator" : "");
}

static void write_client(struct json_out *json, const void *list, uint32_t row)
{
    const struct ca_client *client = &((const struct ca_clients *)list)->at[row];
    json_out_begin(json, NULL, '{');
    json_out_text(json, "name", SPAN_TEXT(client->name));
    json_out_text(json, "key", SPAN_TEXT(client->key));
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
    char end[TIME_TEXT_SIZE];
    if (revocations->count > 0)
        printf("\n%-32s  %s\n", "revoked keys begin with", "end of the certificate");
    for (uint32_t i = 0; i < revocations->count; i++) {
        time_text(end_ns(&revocations->at[i]), end);
        print_cell(revocations->at[i].key, 32);
        printf("  %.19sZ\n", end);
    }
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
        json_out_text(&json, "key", SPAN_TEXT(revocations->at[i].key));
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
        write_rows(clients, clients->count, write_client, output, "clients", NULL);
        return;
    }
    printf("%-32s  %-40s  %12s  %14s\n", "name", "public key", "changes/s", "bytes/s");
    for (uint32_t i = 0; i < clients->count; i++)
        print_client(&clients->at[i]);
    print_revocations(revocations);
}
