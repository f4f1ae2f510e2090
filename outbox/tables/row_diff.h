/* row_diff.h - finds the keys that differ between the log and tables, in temporary files.
 *
 * Both sides are appended to a file, so the memory does not grow with the tables. Each key belongs
 * to a group, whose sum of keyed hashes is 0 if both sides are equal. SQLite sorts only the other
 * groups. After a failure, `error` is set and the results mean nothing. */
#ifndef OUTBOX_TABLES_ROW_DIFF_H
#define OUTBOX_TABLES_ROW_DIFF_H

#include "common/bytes.h"
#include "common/hash.h"
#include "outbox/tables/repair_plan.h"

#include <stdio.h>

struct row_diff {
    FILE *sightings;
    uint64_t *sums;
    uint8_t hash_key[HASH_KEY_SIZE];
    struct bytes texts;
    struct sqlite3 *file;
    struct sqlite3_stmt *insert, *select;
    const char *error;
};

enum sighting_source {
    SIGHTING_IN_LOG,
    SIGHTING_IN_TABLE,
    SIGHTING_OF_WRITE, /* the key was written during the comparison, and so does not differ */
};

struct sighting {
    enum sighting_source source;
    uint32_t table;
    struct span key, tags; /* one tag on each line */
    struct span digest;    /* empty for a row that cannot be published */
    uint64_t size;
};

/* The strings are valid until the next call. */
struct difference {
    const char *key;
    const char *old_tags; /* those in the log, if the key must be deleted under them; else NULL */
    uint64_t size;
};

void row_diff_open(struct row_diff *differences);
void row_diff_close(struct row_diff *differences);
void row_diff_add(struct row_diff *differences, const struct sighting *sighting);

/* Call this once, after the last sighting. */
void row_diff_find(struct row_diff *differences);

/* Selects those of a table and a kind, in the order of the primary key. */
void row_diff_select(struct row_diff *differences, uint32_t table, enum difference_kind kind);
bool row_diff_next(struct row_diff *differences, struct difference *difference);

#endif
