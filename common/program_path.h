/* program_path.h - where the other programs of this installation are. */
#ifndef COMMON_PROGRAM_PATH_H
#define COMMON_PROGRAM_PATH_H

#include "common/err.h"

#include <limits.h>

enum { PROGRAM_PATH_MAX = PATH_MAX + 64 };

/* Looks for a program in the directory of the running executable, and then in
 * ../libexec/changeagent, where `make install` puts the programs that users do not start directly.
 * If the program is in neither directory, `path` is set as if it were next to the running
 * executable. Returns ERR_SYSTEM, with errno set, if the path of the running executable cannot be
 * determined. */
MUST_USE enum err program_path(const char *name, char path[PROGRAM_PATH_MAX]);

#endif
