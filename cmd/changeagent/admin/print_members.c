/* print_members.c - the members of the cluster, as a table and as JSON. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/grid.h"
#include "client/program/print_text.h"
#include "common/json_out.h"
#include "doctor/doctor_rules.h"

#include <inttypes.h>

static void write_member(struct json_out *json, const struct ca_member *m)
{
    char incarnation[24];
    snprintf(incarnation, sizeof incarnation, "%" PRIu64, m->incarnation);
    json_out_begin(json, NULL, '{');
    json_out_string(json, "node", m->node);
    json_out_string(json, "name", m->name);
    json_out_string(json, "peer", m->peer);
    json_out_string(json, "api", m->api);
    json_out_string(json, "key", m->key);
    json_out_string(json, "role", m->role);
    json_out_string(json, "wish", m->wish);
    json_out_string(json, "state", m->state);
    json_out_number(json, "incarnation", m->incarnation);
    json_out_string(json, "incarnation_text", incarnation);
    json_out_number(json, "changed", m->changed);
    json_out_flag(json, "leader", m->leader);
    if (m->is_erasing || m->erased_ts != 0)
        json_out_flag(json, "erasing", m->is_erasing);
    if (m->has_progress) {
        json_out_number(json, "match", m->match);
        json_out_number(json, "percent", m->percent);
        json_out_number(json, "silent_ms", m->silent_ms);
    }
    json_out_end(json, '}');
}

static void write_members(const struct ca_members *members, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output == OUTPUT_NDJSON) {
        for (uint32_t i = 0; i < members->count; i++) {
            write_member(&json, &members->at[i]);
            json_out_print(&json);
        }
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "members", '[');
    for (uint32_t i = 0; i < members->count; i++)
        write_member(&json, &members->at[i]);
    json_out_end(&json, ']');
    json_out_flag(&json, "done", members->done);
    json_out_flag(&json, "joint", members->joint);
    json_out_flag(&json, "stale", members->stale);
    json_out_string(&json, "waits_for", members->waits_for);
    json_out_number(&json, "index", members->index);
    json_out_end(&json, '}');
    json_out_print(&json);
}

static bool is_down(const struct ca_member *m)
{
    return m->has_progress && m->silent_ms > DOCTOR_SILENT_MS && strcmp(m->role, "none") != 0;
}

/* The table has only the beginning of a key, which is enough to distinguish members. */
static void add_member(struct grid *table, const struct ca_member *m)
{
    grid_text(table, m->node);
    grid_text(table, m->name[0] != '\0' ? m->name : "-");
    grid_text(table, m->role);
    if (m->has_progress && strcmp(m->role, "learner") == 0)
        grid_format(table, "%s %u %%", m->state, m->percent);
    else
        grid_text(table, m->state);
    grid_text(table, m->peer);
    grid_text(table, m->api[0] != '\0' ? m->api : "-");
    grid_format(table, "%.8s…", m->key);
    grid_format(table, "%.1f", m->has_progress ? (double)m->silent_ms / 1000 : 0.0);
    grid_remark(table, "%s", m->leader ? "leads" : is_down(m) ? "down" : "");
    if (m->is_erasing)
        grid_remark(table, "  has not confirmed that it has erased the history");
}

void print_members(const struct ca_members *members, enum output output)
{
    if (output != OUTPUT_TABLE) {
        write_members(members, output);
        return;
    }
    struct grid table = {.alignment = "lllllllr"};
    grid_heading(&table, "NODE\tNAME\tROLE\tSTATE\tPEER\tAPI\tKEY\tSILENT s");
    for (uint32_t i = 0; i < members->count; i++)
        add_member(&table, &members->at[i]);
    if (members->waits_for[0] != '\0')
        grid_remark(&table, "a change is pending; it waits %s", members->waits_for);
    if (members->stale)
        grid_remark(&table, "no leader is known, so this list may be out of date");
    grid_flush(&table);
}
