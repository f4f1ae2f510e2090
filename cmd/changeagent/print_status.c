/* print_status.c - prints the status of nodes and the current leader, as tables or as JSON. */
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/erase_boundary.h"
#include "cmd/changeagent/grid.h"
#include "common/json_out.h"
#include "common/text.h"
#include "doctor/status_counter.h"
#include "protocol/wire.h"

#include <inttypes.h>

enum { NAME_BYTES = 256, ENDPOINT_COLUMN = 7 };

static void write_value(struct json_out *json, const char *name, struct span *rest);

/* Writes the pairs of a msgpack map, or the items of an array, as JSON. */
static void write_items(struct json_out *json, const struct wire_value *value, struct span *rest)
{
    for (uint64_t i = 0; i < value->number; i++) {
        struct wire_value key;
        char name[NAME_BYTES] = "?";
        if (value->kind == WIRE_MAP && wire_next(rest, &key) && key.kind == WIRE_TEXT)
            snprintf(name, sizeof name, "%.*s", (int)key.bytes.size, (const char *)key.bytes.data);
        write_value(json, value->kind == WIRE_MAP ? name : NULL, rest);
    }
}

/* Writes the next msgpack value in `rest` as JSON. The input must have passed wire_check. */
static void write_value(struct json_out *json, const char *name, struct span *rest)
{
    struct wire_value value = {.kind = WIRE_NIL};
    char number[24];
    (void)wire_next(rest, &value);
    switch (value.kind) {
    case WIRE_BOOL:
        json_out_flag(json, name, value.flag);
        return;
    case WIRE_U64:
        json_out_number(json, name, value.number);
        return;
    case WIRE_NEGATIVE:
        snprintf(number, sizeof number, "%" PRId64, (int64_t)value.number);
        json_out_literal(json, name, number);
        return;
    case WIRE_TEXT:
        json_out_text(json, name, value.bytes);
        return;
    case WIRE_ARRAY:
    case WIRE_MAP:
        json_out_begin(json, name, value.kind == WIRE_MAP ? '{' : '[');
        write_items(json, &value, rest);
        json_out_end(json, value.kind == WIRE_MAP ? '}' : ']');
        return;
    default:
        json_out_literal(json, name, "null");
    }
}

static void write_processes(struct json_out *json, const struct ca_status *status)
{
    struct span whole = SPAN(status->processes, status->processes_size);
    if (whole.size > 0 && wire_check(whole) == ERR_NONE) {
        write_value(json, "processes", &whole);
        return;
    }
    json_out_begin(json, "processes", '{');
    json_out_end(json, '}');
}

static void write_status(struct json_out *json, const char *endpoint,
                         const struct ca_status *status)
{
    json_out_begin(json, NULL, '{');
    json_out_string(json, "endpoint", endpoint);
    json_out_string(json, "node", status->node);
    json_out_string(json, "name", status->name);
    json_out_string(json, "role", status->role);
    json_out_number(json, "term", status->term);
    json_out_string(json, "leader", status->leader);
    json_out_number(json, "commit_index", status->commit_index);
    json_out_number(json, "applied_index", status->applied_index);
    json_out_number(json, "last_index", status->last_index);
    json_out_number(json, "first_id", status->first_id);
    json_out_number(json, "last_id", status->last_id);
    json_out_string(json, "cluster", status->cluster);
    json_out_string(json, "history", status->history);
    json_out_string(json, "chain", status->chain);
    json_out_time(json, "outcome_floor", "outcome_floor_time", status->outcome_floor);
    json_out_string(json, "waits_for", status->waits_for);
    json_out_flag(json, "drained", status->drained);
    json_out_flag(json, "ready", status->ready);
    json_out_number(json, "contact_ms", status->contact_ms);
    write_processes(json, status);
    json_out_end(json, '}');
}

static struct grid statuses = {.alignment = "llrrrr"};

void print_statuses_begin(enum output output, bool many)
{
    if (output == OUTPUT_TABLE)
        grid_heading(&statuses, "node\trole\tterm\tcommit\tapplied\tlast_id\tchain\tendpoint");
    else if (output == OUTPUT_JSON && many)
        printf("[\n");
}

static bool first_of_many = true;

static void print_separator(enum output output, bool many)
{
    if (output == OUTPUT_JSON && many && !first_of_many)
        printf(",\n");
    first_of_many = false;
}

static void print_status_row(const char *endpoint, const struct ca_status *status)
{
    grid_text(&statuses, status->name[0] != '\0' ? status->name : status->node);
    grid_text(&statuses, status->role);
    grid_number(&statuses, status->term);
    grid_number(&statuses, status->commit_index);
    grid_number(&statuses, status->applied_index);
    grid_number(&statuses, status->last_id);
    grid_format(&statuses, "%.16s", status->chain);
    grid_remark(&statuses, "%s", endpoint);
    if (status->waits_for[0] != '\0')
        grid_remark(&statuses, "  waits %s%s", wait_preposition(status->waits_for, "for: "),
                    status->waits_for);
    if (status->contact_ms > 0 && status->cluster[0] != '\0')
        grid_remark(&statuses, "  last contact with a leader: %" PRIu64 " s ago",
                    status->contact_ms / 1000);
    if (status_counter(status, "storage", "erasing") != 0)
        grid_remark(&statuses, "  has not finished erasing the history");
    struct erase_boundary boundary = erase_boundary_of(status);
    char text[ERASE_BOUNDARY_TEXT_SIZE];
    if (boundary.ts != 0)
        grid_remark(&statuses, "  boundary for an erasure: %s",
                    erase_boundary_text(&boundary, text));
    if (status->drained)
        grid_remark(&statuses, "  drained: it becomes the leader only if no other node can");
}

void print_status(const char *endpoint, const struct ca_status *status, enum output output,
                  bool many)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    print_separator(output, many);
    if (output == OUTPUT_TABLE) {
        print_status_row(endpoint, status);
        return;
    }
    write_status(&json, endpoint, status);
    json_out_print(&json);
}

void print_status_failed(const char *endpoint, const struct ca_error *error, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    print_separator(output, true);
    if (output == OUTPUT_TABLE) {
        grid_text(&statuses, "-");
        grid_text(&statuses, error->name);
        while (statuses.column < ENDPOINT_COLUMN)
            grid_text(&statuses, "");
        grid_remark(&statuses, "%s", endpoint);
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "endpoint", endpoint);
    json_out_string(&json, "error", error->name);
    json_out_string(&json, "detail", error->detail);
    json_out_end(&json, '}');
    json_out_print(&json);
}

void print_statuses_end(enum output output, bool many)
{
    grid_flush(&statuses);
    if (output == OUTPUT_JSON && many)
        printf("]\n");
}

void print_node(const struct ca_node *node, const char *leader_name, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    if (output != OUTPUT_TABLE) {
        json_out_begin(&json, NULL, '{');
        json_out_string(&json, "leader", node->leader);
        json_out_number(&json, "term", node->term);
        json_out_number(&json, "took_ms", node->took_ms);
        json_out_flag(&json, "drained", node->drained);
        json_out_end(&json, '}');
        json_out_print(&json);
        return;
    }
    const char *leader = leader_name[0] != '\0' ? leader_name : node->leader;
    printf("leader ");
    print_text(stdout, SPAN_TEXT(leader[0] != '\0' ? leader : "-"));
    printf(", term %" PRIu64, node->term);
    if (node->took_ms > 0)
        printf(", handed over in %" PRIu64 " ms", node->took_ms);
    printf("%s\n", node->drained ? ", drained" : "");
}
