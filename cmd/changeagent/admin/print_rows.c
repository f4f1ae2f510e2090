#include "cmd/changeagent/admin/print_rows.h"

#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/print_name.h"
#include "common/bytes.h"
#include "common/err.h"
#include "common/json_out.h"

void print_rows(const void *list, uint32_t count, print_rows_writer *write, enum output output,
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

void print_rows_add_limit(struct grid *table, uint64_t value)
{
    if (value == 0)
        grid_text(table, "-");
    else
        grid_number(table, value);
}

void print_rows_add_selector(struct grid *table, const char *tag, const char *prefix)
{
    SCOPED(bytes) cell = {0};
    if (prefix[0] != '\0')
        bytes_append_span(&cell, SPAN_TEXT("prefix "));
    print_name_append(&cell, SPAN_TEXT(prefix[0] != '\0' ? prefix : tag[0] != '\0' ? tag : "-"));
    grid_span(table, bytes_span(&cell));
}
