/* shared_library.h - loads a library of the system when it is first needed, so that programs which
 * never need it are not linked with it. */
#ifndef CLIENT_C_CHECKPOINT_SHARED_LIBRARY_H
#define CLIENT_C_CHECKPOINT_SHARED_LIBRARY_H

#include "common/bytes.h"
#include "common/err.h"

/* Where the address of a function goes in the caller's struct of pointers. */
struct shared_function {
    const char *name;
    size_t offset;
};

/* Fills `pointers`. The library stays loaded, since others may use it, too.
 * ERR_UNSUPPORTED: it is not installed, or too old. */
MUST_USE enum err shared_library_load(const char *file, const struct shared_function *functions,
                                      size_t count, void *pointers);

#endif
