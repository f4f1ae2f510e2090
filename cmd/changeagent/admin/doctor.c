/* doctor.c - the verb doctor: asks every endpoint, and prints what is wrong and what to do. It only
 * reads. */
#include "cmd/changeagent/admin/doctor_rules.h"
#include "cmd/changeagent/consumer_list.h"
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/json_out.h"
#include "common/text.h"

#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 3000 };

/* An endpoint of another cluster would not be used by a handle that knows others, so each has a
 * handle of its own. */
struct visit {
    struct ca *handles[ARGS_LIST_MAX];
    struct doctor_node nodes[ARGS_LIST_MAX];
    struct doctor_facts facts;
    struct ca_members members;
    struct ca_holders holders;
    struct consumer_list consumers;
    struct ca_settings settings;
    struct ca_validators validators;
    struct doctor_findings findings;
};

static bool open_handles(const struct args *args, struct visit *visit)
{
    struct args one = *args;
    if (one.timeout_ms == 0)
        one.timeout_ms = TIMEOUT_MS;
    one.endpoints.count = 1;
    one.awaits_hosts = true; /* an unknown host is a finding */
    for (uint32_t i = 0; i < args->endpoints.count; i++) {
        one.endpoints.at[0] = visit->nodes[i].endpoint = args->endpoints.at[i];
        if (args_open(&one, NULL, &visit->handles[i]) != CA_OK)
            return false;
    }
    return true;
}

static void ask_status(struct visit *visit, uint32_t slot)
{
    struct doctor_node *node = &visit->nodes[slot];
    node->code = ca_status(visit->handles[slot], 0, &node->status);
    if (node->code != CA_OK) {
        node->error = *ca_last_error(visit->handles[slot]);
        return;
    }
    uint64_t last_id = node->status.last_id;
    if (last_id > 0 && (visit->facts.common_id == 0 || last_id < visit->facts.common_id))
        visit->facts.common_id = last_id;
}

/* Requests of this release are unknown to a node of an earlier one. */
static void ask_version(struct visit *visit, uint32_t slot)
{
    struct ca_consumers consumers = {0};
    if (doctor_is_cut_off(&visit->nodes[slot]))
        return;
    if (visit->nodes[slot].code == CA_OK && ca_consumers(visit->handles[slot], &consumers) != CA_OK)
        visit->nodes[slot].is_older =
            strcmp(ca_last_error(visit->handles[slot])->name, "E_UNKNOWN_VERB") == 0;
    ca_consumers_close(&consumers);
}

/* The hash of a change covers all before it, so one tells whether two logs are equal. */
static void ask_hash(struct visit *visit, uint32_t slot)
{
    struct doctor_node *node = &visit->nodes[slot];
    struct ca_page *page = NULL;
    if (node->code == CA_OK && visit->facts.common_id > 0 &&
        ca_get(visit->handles[slot], visit->facts.common_id, &page) == CA_OK &&
        ca_page_count(page) == 1) {
        struct ca_bytes hash = ca_page_row(page, 0)->hash;
        if (2 * hash.size < sizeof node->hash)
            hex_encode(hash.data, hash.size, node->hash);
    }
    ca_page_close(page);
}

static void ask_cluster(struct visit *visit)
{
    uint32_t reference = doctor_reference(visit->nodes, visit->facts.count);
    if (reference == visit->facts.count || doctor_is_cut_off(&visit->nodes[reference]))
        return;
    struct ca *ca = visit->handles[reference];
    if (ca_members(ca, NULL, 0, 0, 0, &visit->members) == CA_OK)
        visit->facts.members = &visit->members;
    if (ca_holders(ca, &visit->holders) == CA_OK)
        visit->facts.holders = &visit->holders;
    if (consumer_list_read(&visit->consumers, ca, NULL, 0) == CA_OK)
        visit->facts.consumers = &visit->consumers.all;
    if (ca_settings(ca, &visit->settings) == CA_OK)
        visit->facts.settings = &visit->settings;
    if (ca_validators(ca, &visit->validators) == CA_OK)
        visit->facts.validators = &visit->validators;
}

static void print_finding(const struct doctor_finding *finding, enum output output)
{
    static const char *const levels[] = {"ok", "warn", "bad"};
    struct json_out json = {.indented = output == OUTPUT_JSON};
    char text[900];
    if (output != OUTPUT_TABLE) {
        json_out_begin(&json, NULL, '{');
        json_out_text(&json, "level", SPAN_TEXT(levels[finding->level]));
        json_out_text(&json, "subject", SPAN_TEXT(finding->subject));
        json_out_text(&json, "text", SPAN_TEXT(finding->text));
        json_out_text(&json, "remedy", SPAN_TEXT(finding->remedy));
        json_out_end(&json, '}');
        json_out_print(&json);
        return;
    }
    snprintf(text, sizeof text, "%-4s  %s: %s", levels[finding->level], finding->subject,
             finding->text);
    print_text_clean(text);
    printf("%s\n%s%s%s", text, *finding->remedy != '\0' ? "      -> " : "", finding->remedy,
           *finding->remedy != '\0' ? "\n" : "");
}

int verb_doctor(const struct args *args)
{
    struct visit *visit = bytes_zeroed(1, sizeof *visit);
    int exit = EXIT_USAGE;
    visit->facts.nodes = visit->nodes;
    visit->facts.count = args->endpoints.count;
    if (open_handles(args, visit)) {
        for (uint32_t i = 0; i < visit->facts.count; i++)
            ask_status(visit, i);
        for (uint32_t i = 0; i < visit->facts.count; i++) {
            ask_hash(visit, i);
            ask_version(visit, i);
        }
        ask_cluster(visit);
        doctor_judge(&visit->facts, &visit->findings);
        for (uint32_t i = 0; i < visit->findings.count; i++)
            print_finding(&visit->findings.at[i],
                          args->output == OUTPUT_JSON ? OUTPUT_NDJSON : args->output);
        exit = visit->findings.worst == DOCTOR_BAD ? EXIT_REFUSED : EXIT_OK;
    }
    for (uint32_t i = 0; i < visit->facts.count; i++) {
        if (visit->nodes[i].code == CA_OK)
            ca_status_close(&visit->nodes[i].status);
        ca_close(visit->handles[i]);
    }
    consumer_list_close(&visit->consumers);
    bytes_free(visit);
    return print_flush() ? exit : EXIT_SYSTEM;
}
