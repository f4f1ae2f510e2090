/* print_difference.h - prints how a key differs between two points. */
#ifndef CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H
#define CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H

#include "cmd/changeagent/args.h"
#include "delivery/diff/differences.h"

#include <stdio.h>

/* Set the first three members, and zero the rest. */
struct difference_printer {
    FILE *file;
    enum output output;
    struct diff_args flags;
    uint64_t added, changed, deleted;
};

/* OUTPUT_TABLE prints a unified diff with control characters escaped, or only the sizes if a value
 * is not text. The other formats print one line of JSON. The data of a private key is never shown.
 * Without --show-secrets, neither is a PEM private key, nor data of which the caller says that it
 * `looks_secret`. */
void print_difference(struct difference_printer *printer, const struct difference *difference,
                      bool looks_secret);

/* Ends a table of --stat with the totals. */
void print_difference_totals(const struct difference_printer *printer);

/* Prints a large file of which only parts change, and not the index. */
void print_difference_repair(struct difference_printer *printer, struct span name);

#endif
