/* state_shrink.h - returns the free pages of state.db to the file system.
 *
 * SQLite reuses free pages, but by itself the file keeps the largest size that it ever had. Once
 * more than half of the pages are free, the pages at the end are moved into free pages, until only
 * a fifth of the pages are free. The next checkpoint then truncates the file. A file that was
 * created without auto_vacuum (schema.h) shrinks only by being rewritten. */
#ifndef STORAGE_STATE_STATE_SHRINK_H
#define STORAGE_STATE_STATE_SHRINK_H

#include "storage/file/store.h"

/* state_shrink_step() does not shrink the file below this size, because a smaller file would grow
 * and shrink with every burst of writes. */
enum { STATE_SHRINK_BYTES_MIN = 8 << 20 };

enum state_shrink {
    STATE_SHRINK_IDLE,    /* the step did nothing */
    STATE_SHRINK_RUNNING, /* another step is needed */
    STATE_SHRINK_DONE,    /* the file is ready to be truncated */
};

/* Releases a batch of free pages if the file is due to be shrunk, in a transaction of its own. On
 * entry, *phase holds the result of the previous step; on return, it holds the result of this step.
 * Returns ERR_NOSPACE, ERR_CORRUPT or ERR_IO. */
MUST_USE enum err state_shrink_step(struct store *store, enum state_shrink *phase);

/* Like state_shrink_step(), but for when disk space is low: it releases every free page, and sets
 * *done unless another step is needed. A file without auto_vacuum is rewritten instead, provided
 * that at most half of it is in use, and that a copy of the used part fits in memory and on the
 * disk. Also returns ERR_BUSY. */
MUST_USE enum err state_shrink_fully(struct store *store, bool *done);

/* Rewrites the database so that none of its pages contains deleted data. The rewrite needs little
 * memory, but needs free disk space of twice the file's size. Returns the same errors as
 * state_shrink_fully(). */
MUST_USE enum err state_shrink_rewrite(struct store *store);

/* Checkpoints and truncates the WAL durably. After a rewrite, the old pages remain in the database
 * file and the WAL until this call. */
MUST_USE enum err state_shrink_erase_wal(struct store *store);

#endif
