/* slow_delete.h - deletes a large file in small steps.
 *
 * A file system frees a file in one piece, and every sync on the same disk waits for that. The file
 * is renamed first, so that the rest of it is never taken for the whole file; after a crash, the
 * next start removes it (segment_dir.h). If the data has another hard link, only the name goes. */
#ifndef STORAGE_FILE_SLOW_DELETE_H
#define STORAGE_FILE_SLOW_DELETE_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/file.h"

#define SLOW_DELETE_SUFFIX ".cut"

enum { SLOW_DELETE_BYTES = FILE_SLICE_BYTES };

struct slow_delete {
    char *path; /* of the renamed file; NULL: none */
};

/* Renames the file; nobody may read it from now on. The caller syncs the directory before the first
 * step. ERR_IO. */
MUST_USE enum err slow_delete_begin(struct slow_delete *deletion, const char *path);

/* Frees one slice; the last step deletes the file. ERR_IO. */
MUST_USE enum err slow_delete_step(struct slow_delete *deletion);

void slow_delete_close(struct slow_delete *deletion);

#endif
