/* temporary_file.h - a file for a while. It has no name until it needs one, so that a process that
 * is killed leaves nothing behind. */
#ifndef COMMON_TEMPORARY_FILE_H
#define COMMON_TEMPORARY_FILE_H

#include "common/err.h"

struct temporary_file {
    int fd; /* -1: not open */
    bool has_name;
    char path[512];
};

/* Creates the file in TMPDIR, or else in /var/tmp. ERR_IO: not possible there; errno says why. */
MUST_USE enum err temporary_file_open(struct temporary_file *file);

/* Gives it a name, for those who open it by its path. ERR_IO. */
MUST_USE enum err temporary_file_name(struct temporary_file *file);

/* Removes the name; who has opened the file can read on. */
void temporary_file_close(struct temporary_file *file);

#endif
