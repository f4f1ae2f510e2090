/* print_difference.h - prints how a key differs between two points in the log. */
#ifndef CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H
#define CMD_CHANGEAGENT_KEYS_PRINT_DIFFERENCE_H

#include "cmd/changeagent/args.h"
#include "delivery/diff/differences.h"

#include <stdio.h>

enum { DIFFERENCE_TABLE_BYTES_MAX = 1 << 20 };

/* Set the first three members, and zero the rest. Without --stat or --full-diff, table output is
 * buffered until print_difference_totals, and switches to the --stat format if it exceeds
 * DIFFERENCE_TABLE_BYTES_MAX. */
struct difference_printer {
    FILE *file;
    enum output output;
    struct diff_args flags;
    uint64_t added, changed, deleted;
    struct bytes held_diff, held_stat;
    bool is_shortened;
};

/* Prints the difference of one key. OUTPUT_TABLE prints a unified diff with control characters
 * escaped, or only the sizes if a value is not text. The other formats print one line of JSON. The
 * value of a key that is marked private is never shown. Without --show-secrets, the value is also
 * hidden if difference_is_secret() returns true, or if the caller passes `looks_secret`. */
void print_difference(struct difference_printer *printer, const struct difference *difference,
                      bool looks_secret);

/* Prints the buffered output. In the --stat format, also prints the totals. */
void print_difference_totals(struct difference_printer *printer);

/* Reports a large file as repaired. A large file is stored as several part keys and an index key,
 * and a repair changes some parts but not the index. */
void print_difference_repair(struct difference_printer *printer, struct span name);

/* Discards the buffered output. This call is not needed after print_difference_totals. */
void difference_printer_close(struct difference_printer *printer);

#endif
