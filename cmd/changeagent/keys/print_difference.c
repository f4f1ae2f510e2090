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

/* Returns the size of the row's data. A large file is stored as several parts and an index (see
 * split_file.h); for an index row, this returns the size of the whole file. */
static uint64_t size_of(struct span key, const struct ca_row *row)
{
    SCOPED(split_index) index = {0};
    struct span name;
    return split_file_parse_key(key, &name, NULL) == SPLIT_KEY_INDEX &&
                   split_index_decode(difference_data(row), &index)
               ? index.size
               : difference_data(row).size;
}

/* Returns true if the data that differs is the index or a part of a large file. A line diff of such
 * data would mean nothing to a reader. */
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
        fputs(difference_is_private(difference) ? "Private data differs\n"
              : difference->may_be_private
                  ? "Data is hidden because it may be private; --show-secrets shows it\n"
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

/* ---- the two forms of a table ---------------------------------------------------------------- */

/* An in-memory stream that collects the output for one key. */
struct entry {
    FILE *file;
    char *text;
    size_t size;
};

static bool is_stat(const struct difference_printer *printer)
{
    return printer->flags.stat || printer->is_shortened;
}

static bool is_holding(const struct difference_printer *printer)
{
    return !is_stat(printer) && !printer->flags.is_full;
}

static void release_held(struct difference_printer *printer)
{
    const struct bytes *held = is_stat(printer) ? &printer->held_stat : &printer->held_diff;
    if (held->size > 0)
        fwrite(held->data, 1, held->size, printer->file);
    difference_printer_close(printer);
}

/* Returns the stream for one key's output: a new in-memory stream while output is being buffered,
 * and otherwise the printer's file. */
static FILE *begin_entry(struct difference_printer *printer, struct entry *entry)
{
    if (is_holding(printer) && (entry->file = open_memstream(&entry->text, &entry->size)) == NULL) {
        release_held(printer);
        printer->flags.is_full = true;
    }
    return entry->file != NULL ? entry->file : printer->file;
}

static void end_entry(struct entry *entry, struct bytes *held)
{
    if (entry->file != NULL && fclose(entry->file) == 0)
        bytes_append(held, entry->text, entry->size);
    bytes_free(entry->text);
}

/* Prints or buffers the --stat line of a key, and switches to the --stat format if the buffered
 * diff is too large. Call it after the diff of the same key. */
static void print_stat(struct difference_printer *printer, const char *action, struct span key)
{
    struct entry entry = {0};
    if (!is_stat(printer) && !is_holding(printer))
        return;
    FILE *file = begin_entry(printer, &entry);
    fprintf(file, "%-9s", action);
    print_name(file, key);
    fputc('\n', file);
    end_entry(&entry, &printer->held_stat);
    if (printer->held_diff.size > DIFFERENCE_TABLE_BYTES_MAX) {
        printer->is_shortened = true;
        release_held(printer);
    }
}

/* ---- the interface --------------------------------------------------------------------------- */

void print_difference(struct difference_printer *printer, const struct difference *difference,
                      bool looks_secret)
{
    SCOPED(bytes) hunks = {0};
    struct entry entry = {0};
    bool is_added = difference->from == NULL, is_deleted = difference->to == NULL;
    bool is_hidden = printer->flags.shows_secrets
                         ? difference_is_private(difference)
                         : looks_secret || difference_is_secret(difference);
    bool has_hunks = !is_hidden && !is_stat(printer) && !is_of_large_file(difference) &&
                     difference_hunks(difference, &hunks);
    if (printer->output != OUTPUT_TABLE) {
        print_json(printer->file, difference, has_hunks ? &hunks : NULL, is_hidden);
        return;
    }
    if (!is_stat(printer))
        print_table(begin_entry(printer, &entry), difference, has_hunks ? &hunks : NULL, is_hidden);
    end_entry(&entry, &printer->held_diff);
    printer->added += is_added;
    printer->deleted += is_deleted;
    printer->changed += !is_added && !is_deleted;
    print_stat(printer, is_added ? "added" : is_deleted ? "deleted" : "changed", difference->key);
}

void print_difference_totals(struct difference_printer *printer)
{
    release_held(printer);
    if (is_stat(printer) && printer->added + printer->changed + printer->deleted > 0)
        fprintf(printer->file, "%" PRIu64 " added, %" PRIu64 " changed, %" PRIu64 " deleted\n",
                printer->added, printer->changed, printer->deleted);
    if (printer->is_shortened)
        print_stderr("note: the diff is longer than %d MiB, so only the keys are listed; "
                     "--full-diff shows all of it",
                     DIFFERENCE_TABLE_BYTES_MAX >> 20);
}

static void print_repair_table(struct difference_printer *printer, struct span name)
{
    struct entry entry = {0};
    if (!is_stat(printer)) {
        FILE *file = begin_entry(printer, &entry);
        fputs("Parts of a large file differ: ", file);
        print_name(file, name);
        fputc('\n', file);
    }
    end_entry(&entry, &printer->held_diff);
    printer->changed++;
    print_stat(printer, "repaired", name);
}

void print_difference_repair(struct difference_printer *printer, struct span name)
{
    SCOPED(bytes) line = {0};
    struct json_out json = {.to = &line};
    if (printer->output == OUTPUT_TABLE) {
        print_repair_table(printer, name);
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_text(&json, "key", name);
    json_out_flag(&json, "repaired", true);
    json_out_end_line(&json, '}');
    fwrite(line.data, 1, line.size, printer->file);
}

void difference_printer_close(struct difference_printer *printer)
{
    bytes_close(&printer->held_diff);
    bytes_close(&printer->held_stat);
}
