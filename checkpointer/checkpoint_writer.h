/* checkpoint_writer.h - writes the SQLite file of a checkpoint, which holds the newest change of
 * each key.
 *
 * Changes are added to a temporary database, the draft, in any order, and the final file is then
 * written in one pass. The same final set of changes and the same metadata produce a byte-identical
 * file, regardless of how the draft was built. The tables are described in docs/checkpoints.md.
 * state_reader.h decides which changes belong in the file. */
#ifndef CHECKPOINTER_CHECKPOINT_WRITER_H
#define CHECKPOINTER_CHECKPOINT_WRITER_H

#include "client/changeagent.h"
#include "common/bytes.h"
#include "common/err.h"
#include "common/hash.h"

#include <sqlite3.h>

/* The checkpoint's metadata, which is stored in the file's `about` table. */
struct checkpoint_about {
    uint8_t cluster[16];
    uint64_t history;
    const char *scope;
    uint64_t id, ts; /* id and time of the newest change within `scope`; 0 if there is none */
    uint8_t hash[HASH_SIZE];
    uint64_t rows; /* filled by checkpoint_writer_write */
};

struct checkpoint_writer {
    sqlite3 *db;
    sqlite3_stmt *find, *drop, *put, *note_removed;
    struct bytes tags, headers; /* encoding buffers for the change that is being added */
    uint64_t next_yield_us;
};

/* Opens a draft at the path `draft`, overwriting any file there. The draft starts as a copy of the
 * checkpoint `base`, or empty if `base` is NULL. Returns ERR_CORRUPT if `base` is not a checkpoint,
 * or ERR_VERSION if it has a newer format. Opening, adding and writing can all fail with
 * ERR_NOSPACE or ERR_IO, and log the cause. */
MUST_USE enum err checkpoint_writer_open(struct checkpoint_writer *file, const char *draft,
                                         const char *base);

/* Adds a change. For each key, only the change with the highest id is kept. If that change is a
 * deletion, the key is left out of the final file. Changes with a missing or empty key are ignored,
 * because they are not part of the state. */
MUST_USE enum err checkpoint_writer_add(struct checkpoint_writer *file, const struct ca_row *row);

/* Writes the file durably to `path`, and closes the draft. */
MUST_USE enum err checkpoint_writer_write(struct checkpoint_writer *file,
                                          struct checkpoint_about *about, const char *path);

void checkpoint_writer_close(struct checkpoint_writer *file);

#endif
