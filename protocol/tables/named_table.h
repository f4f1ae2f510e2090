/* named_table.h - PURE: a sorted table of rows with a name: clients, holders, consumers and others.
 *
 * A table is a struct of an array `at` and its `count`. A row begins with its name, padded with
 * zeros, and has no other padding. Unused rows are zero, so equal tables have equal bytes. */
#ifndef PROTOCOL_TABLES_NAMED_TABLE_H
#define PROTOCOL_TABLES_NAMED_TABLE_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/wire.h"

/* Describes a table of the caller. */
struct named_table {
    void *rows;
    uint64_t *count;
    size_t row_size, name_size;
    uint64_t max;
};

/* `name`: the member that a row begins with. */
#define NAMED_TABLE(table, name)                                             \
    ((struct named_table){(table)->at, &(table)->count, sizeof *(table)->at, \
                          sizeof(table)->at->name, COUNT_OF((table)->at)})

/* The state of the log at the entry that changes a table. */
struct named_table_log {
    uint64_t ts, first_id, last_id, history;
};

/* True: `slot` is the row with this name. False: `slot` is where it belongs. */
bool named_table_find(const struct named_table *table, const char *name, uint64_t *slot);

/* Moves the rows from `slot` on, and the caller fills it. The table must not be full. */
void named_table_insert(const struct named_table *table, uint64_t slot);
void named_table_remove(const struct named_table *table, uint64_t slot);

/* Lends the rows as they are saved, which is as they are in memory: numbers are little-endian there
 * (bytes.h). */
#define NAMED_TABLE_ROWS(table) SPAN((table)->at, (table)->count * sizeof *(table)->at)
/* Replaces all rows by saved ones. ERR_BAD_MESSAGE: not rows, or too many; the table is empty. */
MUST_USE enum err named_table_load(const struct named_table *table, struct span saved);

/* ---- the body of an entry that changes a table ----------------------------------------------- */

/* Reads one field of the body into `request`. ERR_NOT_FOUND: there is no such field. For other
 * errors `detail` gets a constant sentence. */
typedef enum err named_table_read_field(struct span key, const struct wire_value *value,
                                        void *request, const char **detail);

struct named_table_body {
    size_t size_max;
    const char *rule; /* the fields, for error messages */
    named_table_read_field *read;
};

/* Reads all fields of a msgpack map. ERR_BAD_REQUEST: it is none, is too long, or has a field that
 * does not exist. Else the errors of `read`. */
MUST_USE enum err named_table_read_body(struct span body, const struct named_table_body *form,
                                        void *request, const char **detail);

/* Returns `err`, with the rule that was broken. */
static inline enum err named_table_refuse(enum err err, const char *rule, const char **detail)
{
    *detail = rule;
    return err;
}

/* ERR_BAD_REQUEST with the rule, unless a value keeps it. */
static inline enum err named_table_check(bool is_kept, const char *rule, const char **detail)
{
    return is_kept ? ERR_NONE : named_table_refuse(ERR_BAD_REQUEST, rule, detail);
}

/* Copies a name of 1 to `size` characters a-z, A-Z, 0-9, '.', '_' and '-', which need no quoting in
 * logs and on command lines. False: it is not valid. */
bool named_table_copy_name(const struct wire_value *value, char *name, size_t size);

/* ---- numbers that a client sets -------------------------------------------------------------- */

#define NAMED_TABLE_UNCHANGED UINT64_MAX /* the client does not set this number */

struct named_table_field {
    const char *name;
    uint64_t max;
    const char *rule; /* which values are valid, for error messages */
};

/* Stores the value in `numbers` if one of the `count` fields is called `key`.
 * ERR_NOT_FOUND: none is.
 * ERR_BAD_REQUEST, ERR_LIMIT: `detail` gets its rule. */
MUST_USE enum err named_table_set(const struct named_table_field *fields, size_t count,
                                  struct span key, const struct wire_value *value,
                                  uint64_t *numbers, const char **detail);

/* Copies the numbers that are set, and leaves the others. False: none is set. */
bool named_table_merge(const uint64_t *numbers, size_t count, uint64_t *values);

uint32_t named_table_count_set(const uint64_t *numbers, size_t count);

/* Appends name and value of the numbers that are set, as pairs of a msgpack map. */
void named_table_pack(const struct named_table_field *fields, size_t count, const uint64_t *numbers,
                      struct bytes *out);

#endif
