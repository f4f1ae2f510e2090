/* temporary_file.h - a temporary file. It has no name until it needs one, so that a process that is
 * killed leaves nothing behind. */
#ifndef COMMON_TEMPORARY_FILE_H
#define COMMON_TEMPORARY_FILE_H

#include "common/err.h"

struct temporary_file {
    int fd; /* -1 if the file is not open */
    bool has_name;
    char path[512];
};

/* Creates the file in TMPDIR, or else in /var/tmp. On failure, returns ERR_IO with errno set. */
MUST_USE enum err temporary_file_open(struct temporary_file *file);

/* Gives the file a name, so that it can be opened through `path`. Returns ERR_IO on failure. */
MUST_USE enum err temporary_file_name(struct temporary_file *file);

/* Closes and unlinks the file. Readers that have already opened it can continue to read. */
void temporary_file_close(struct temporary_file *file);

#endif
