#include "cmd/changeagent/keys/print_difference.h"

#include "cmd/changeagent/print_name.h"
#include "client/program/print_text.h"
#include "common/err.h"
#include "common/json_out.h"
#include "common/text.h"
#include "delivery/format/split_file.h"

#include <inttypes.h>

static void print_side(FILE *file, const char *mark, struct span key, const struct ca_row *row)
{
    fprintf(file, "%s ", mark);
    print_name(file, key);
    if (row != NULL && row->id == 0)
        fprintf(file, "\tfile\n");
    else if (row != NULL)
        fprintf(file, "\tchange %" PRIu64 "\n", row->id);
    else
        fprintf(file, "\tabsent\n");
}

/* Returns the size of the data, or of the file if the data is its index. */
static uint64_t size_of(struct span key, const struct ca_row *row)
{
    SCOPED(split_index) index = {0};
    struct span name;
    return split_file_parse_key(key, &name, NULL) == SPLIT_KEY_INDEX &&
                   split_index_decode(difference_data(row), &index)
               ? index.size
               : difference_data(row).size;
}

/* An index or a part of a large file has no lines that would mean anything to a reader. */
static bool is_of_large_file(const struct difference *difference)
{
    struct span name;
    uint64_t size = max_u64(size_of(difference->key, difference->from),
                            size_of(difference->key, difference->to));
    return (difference->parts & DIFFERENCE_DATA) != 0 && size >= SPLIT_PART_BYTES_MIN &&
           split_file_parse_key(difference->key, &name, NULL) != SPLIT_KEY_NONE;
}

static void print_table(FILE *file, const struct difference *difference, const struct bytes *hunks,
                        bool is_hidden)
{
    print_side(file, "---", difference->key, difference->from);
    print_side(file, "+++", difference->key, difference->to);
    if (is_hidden && (difference->parts & DIFFERENCE_DATA) != 0)
        fputs(difference_is_private(difference)
                  ? "Private data differs\n"
                  : "Data differs and looks secret; --show-secrets shows it\n",
              file);
    else if (!is_hidden && hunks == NULL)
        fprintf(file, "%s differs: %" PRIu64 " bytes -> %" PRIu64 " bytes\n",
                is_of_large_file(difference) ? "Large file" : "Binary data",
                size_of(difference->key, difference->from),
                size_of(difference->key, difference->to));
    for (struct span rest = hunks != NULL ? bytes_span(hunks) : SPAN("", 0); rest.size > 0;) {
        print_escaped(file, span_take_line(&rest));
        fputc('\n', file);
    }
    const char *separator = "Metadata differs: ";
    for (unsigned bit = 1; bit < DIFFERENCE_PARTS; bit++)
        if (difference->parts & (1U << bit)) {
            fprintf(file, "%s%s", separator, difference_part_name(bit));
            separator = ", ";
        }
    if (difference->parts > DIFFERENCE_DATA)
        fputc('\n', file);
}

static void write_side(struct json_out *json, const char *name, const struct ca_row *row)
{
    if (row == NULL) {
        json_out_literal(json, name, "null");
        return;
    }
    json_out_begin(json, name, '{');
    if (row->id > 0)
        json_out_number(json, "id", row->id);
    json_out_number(json, "size", row->data.size);
    json_out_end(json, '}');
}

static void print_json(FILE *file, const struct difference *difference, const struct bytes *hunks,
                       bool is_hidden)
{
    SCOPED(bytes) line = {0};
    struct json_out json = {.to = &line};
    json_out_begin(&json, NULL, '{');
    json_out_text(&json, "key", difference->key);
    write_side(&json, "from", difference->from);
    write_side(&json, "to", difference->to);
    difference_write_parts(difference, &json);
    if (is_hidden)
        json_out_literal(&json, "hidden", "true");
    if (hunks != NULL)
        json_out_text(&json, "diff", bytes_span(hunks));
    json_out_end_line(&json, '}');
    fwrite(line.data, 1, line.size, file);
}

static void print_stat(struct difference_printer *printer, const struct difference *difference)
{
    bool is_added = difference->from == NULL, is_deleted = difference->to == NULL;
    printer->added += is_added;
    printer->deleted += is_deleted;
    printer->changed += !is_added && !is_deleted;
    fprintf(printer->file, "%-9s", is_added ? "added" : is_deleted ? "deleted" : "changed");
    print_name(printer->file, difference->key);
    fputc('\n', printer->file);
}

void print_difference(struct difference_printer *printer, const struct difference *difference,
                      bool looks_secret)
{
    SCOPED(bytes) hunks = {0};
    bool is_hidden = printer->flags.shows_secrets
                         ? difference_is_private(difference)
                         : looks_secret || difference_is_secret(difference);
    bool has_hunks = !is_hidden && !printer->flags.stat && !is_of_large_file(difference) &&
                     difference_hunks(difference, &hunks);
    if (printer->output != OUTPUT_TABLE)
        print_json(printer->file, difference, has_hunks ? &hunks : NULL, is_hidden);
    else if (printer->flags.stat)
        print_stat(printer, difference);
    else
        print_table(printer->file, difference, has_hunks ? &hunks : NULL, is_hidden);
}

void print_difference_totals(const struct difference_printer *printer)
{
    if (printer->added + printer->changed + printer->deleted > 0)
        fprintf(printer->file, "%" PRIu64 " added, %" PRIu64 " changed, %" PRIu64 " deleted\n",
                printer->added, printer->changed, printer->deleted);
}

void print_difference_repair(struct difference_printer *printer, struct span name)
{
    SCOPED(bytes) line = {0};
    struct json_out json = {.to = &line};
    if (printer->output == OUTPUT_TABLE) {
        printer->changed += printer->flags.stat;
        fputs(printer->flags.stat ? "repaired " : "Parts of a large file differ: ", printer->file);
        print_name(printer->file, name);
        fputc('\n', printer->file);
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_text(&json, "key", name);
    json_out_flag(&json, "repaired", true);
    json_out_end_line(&json, '}');
    fwrite(line.data, 1, line.size, printer->file);
}
