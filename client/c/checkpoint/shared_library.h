/* shared_library.h - loads a library of the system when it is first needed, so that programs which
 * never need it are not linked with it.
 *
 * A static program must not load libraries, because they would bring another version of the C
 * library. The static build therefore has SQLite linked in, and cannot use libcurl. */
#ifndef CLIENT_C_CHECKPOINT_SHARED_LIBRARY_H
#define CLIENT_C_CHECKPOINT_SHARED_LIBRARY_H

#include "common/bytes.h"
#include "common/err.h"

#ifdef STATIC_BUILD
#define LINKED(function) ((void (*)(void))(function))
#define NO_CURL_TEXT     "the static build of changeagent cannot download files; use its package"
#else
#define LINKED(function) NULL
#define NO_CURL_TEXT     "libcurl.so.4 is missing"
#endif

/* Where the address of a function goes in the caller's struct of pointers. */
struct shared_function {
    const char *name;
    size_t offset;
    void (*linked)(void); /* LINKED(the function), or NULL if a static program lacks it */
};

/* Loads the library and stores the addresses of its functions in `pointers`. The library is never
 * unloaded, because other code may use it too. Returns ERR_UNSUPPORTED if it is not installed, or
 * is too old. */
MUST_USE enum err shared_library_load(const char *file, const struct shared_function *functions,
                                      size_t count, void *pointers);

#endif
