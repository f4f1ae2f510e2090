/* print_clients.c - prints the lists of clients and of revoked public keys, as tables or as
 * JSON. */
#include "cmd/changeagent/print.h"

#include "cmd/changeagent/admin/print_rows.h"
#include "cmd/changeagent/grid.h"
#include "common/json_out.h"

static void add_client(struct grid *table, const struct ca_client *client)
{
    grid_text(table, client->name);
    grid_text(table, client->key);
    print_rows_add_limit(table, client->changes_s);
    print_rows_add_limit(table, client->bytes_s);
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
        print_rows(clients, clients->count, write_client, output, "clients", NULL, NULL);
        return;
    }
    struct grid table = {.alignment = "llrr"};
    grid_heading(&table, "name\tpublic key\tchanges/s\tbytes/s");
    for (uint32_t i = 0; i < clients->count; i++)
        add_client(&table, &clients->at[i]);
    grid_flush(&table);
    print_revocations(revocations);
}
