/* schema.h - the kind of an SQLite file: owner, version, tables, and how durable its commits are.
 *
 * Each owner of a file (ballot, segment, state, index) has one constant `struct schema`. */
#ifndef STORAGE_FILE_SCHEMA_H
#define STORAGE_FILE_SCHEMA_H

#include "common/err.h"

#include <sqlite3.h>
#include <stdint.h>

enum schema_sync {
    SCHEMA_FULL,   /* a commit that returned survives a power failure */
    SCHEMA_NORMAL, /* it may be lost, but only as a whole: for data that the log can rebuild */
};

struct schema {
    const char *name;         /* for the log */
    uint32_t application_id;  /* SQLite's header field */
    uint32_t version;         /* user_version; the number of steps */
    uint32_t oldest;          /* version that can be read without migration; 0: only `version` */
    const char *const *steps; /* step n migrates version n to n + 1; constant SQL */
    /* Runs at the end of the step to `version`, for what SQL cannot do. May be NULL. */
    enum err (*migrate)(sqlite3 *db, uint32_t version);
    enum schema_sync sync;
    uint32_t page_size; /* of a new file; an existing one keeps its own */
    uint32_t cache_kib;
    uint32_t checkpoint_pages; /* of page_size: a commit then checkpoints the WAL; 0: never */
    uint32_t readers_wait_ms;  /* so long that checkpoint waits for readers; 0: not at all */
    bool exclusive;            /* one connection ever: no -shm file */
    bool auto_vacuum;          /* a new file can release free pages (incremental_vacuum) */
    bool no_wal;               /* written once under a temporary name: no WAL */
};

/* Application ids: "cag" and a letter. */
enum {
    SCHEMA_ID_BALLOT = 0x63616762,
    SCHEMA_ID_SEGMENT = 0x63616773,
    SCHEMA_ID_STATE = 0x63616774,
    SCHEMA_ID_INDEX = 0x63616769,
};

/* Checks that this program may write to the file: it is empty, or ours and not newer. Writes
 * nothing. Errors as below. */
MUST_USE enum err schema_admit(sqlite3 *db, const struct schema *schema);

/* The same, then migrates the tables to the present version, each step in its own transaction. An
 * empty file gets its tables.
 * ERR_VERSION: a newer version wrote the file.  ERR_CORRUPT: the file is of another kind.
 * ERR_IO: the disk refused. */
MUST_USE enum err schema_migrate(sqlite3 *db, const struct schema *schema);

/* Checks that the file can be read as it is, without a migration.
 * Errors as above; ERR_GAP: it is older than `oldest`. */
MUST_USE enum err schema_check(sqlite3 *db, const struct schema *schema);

#endif
