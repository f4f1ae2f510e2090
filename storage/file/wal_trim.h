/* wal_trim.h - makes the committed part of a -wal file durable before SQLite opens the database.
 *
 * After a failed sync, Linux marks the cached pages as clean, so a later sync succeeds although
 * they never reached the disk. The WAL is therefore written again. A checkpoint alone would not be
 * enough: if the power fails during the checkpoint, the database has only some of the pages, and
 * the WAL lacks the others. */
#ifndef STORAGE_FILE_WAL_TRIM_H
#define STORAGE_FILE_WAL_TRIM_H

#include "storage/file/wal_scan.h"

/* Rewrites the file unchanged up to the last valid commit, and truncates the rest. No connection to
 * the database may be open in this process (S9 in docs/internals/guarantees.md). Returns ERR_IO or
 * ERR_NOSPACE on a disk error. */
MUST_USE enum err wal_trim(const char *wal_path, const struct wal_scan *scan);

/* Copies the whole file to WAL_PATH.damaged, so that salvage can find the frames after the
 * corruption. Returns ERR_IO or ERR_NOSPACE on a disk error. */
MUST_USE enum err wal_trim_save(const char *wal_path);

#endif
