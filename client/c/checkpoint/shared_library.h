/* shared_library.h - loads a system library with dlopen on first use, so that programs need not be
 * linked with a library that they never use.
 *
 * A statically linked program must not load shared libraries, because they would pull in another
 * version of the C library. The static build therefore has SQLite linked in, and cannot use
 * libcurl. */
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

/* A function to look up. Its address is stored at `offset` in the caller's struct of function
 * pointers. */
struct shared_function {
    const char *name;
    size_t offset;
    /* The address to use in a static build: LINKED(function), or NULL if the function is not linked
     * in. */
    void (*linked)(void);
};

/* Loads the library and stores the addresses of its functions in `pointers`. The library is never
 * unloaded, because other code may use it too. Returns ERR_UNSUPPORTED if the library is not
 * installed, or is too old. */
MUST_USE enum err shared_library_load(const char *file, const struct shared_function *functions,
                                      size_t count, void *pointers);

#endif
