/* print_difference.h - prints how a key differs between two points. */
#ifndef CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H
#define CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H

#include "cmd/changeagent/args.h"
#include "delivery/diff/differences.h"

#include <stdio.h>

enum { DIFFERENCE_TABLE_BYTES_MAX = 1 << 20 };

/* Set the first three members, and zero the rest. Unless a flag chooses its form, a table is held
 * back until print_difference_totals, and becomes that of --stat if it exceeds the limit. */
struct difference_printer {
    FILE *file;
    enum output output;
    struct diff_args flags;
    uint64_t added, changed, deleted;
    struct bytes held_diff, held_stat;
    bool is_shortened;
};

/* OUTPUT_TABLE prints a unified diff with control characters escaped, or only the sizes if a value
 * is not text. The other formats print one line of JSON. The data of a private key is never shown.
 * Without --show-secrets, neither is any other that difference_is_secret, nor data of which the
 * caller says that it `looks_secret`. */
void print_difference(struct difference_printer *printer, const struct difference *difference,
                      bool looks_secret);

/* Prints what was held back, and ends a table of --stat with the totals. */
void print_difference_totals(struct difference_printer *printer);

/* Prints a large file of which only parts change, and not the index. */
void print_difference_repair(struct difference_printer *printer, struct span name);

/* Discards what was held back. It is not needed after print_difference_totals. */
void difference_printer_close(struct difference_printer *printer);

#endif
