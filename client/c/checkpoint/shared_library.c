#include "client/c/checkpoint/shared_library.h"

#include <dlfcn.h>

enum err shared_library_load(const char *file, const struct shared_function *functions,
                             size_t count, void *pointers)
{
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL)
        return ERR_UNSUPPORTED;
    for (size_t i = 0; i < count; i++) {
        void *address = dlsym(library, functions[i].name);
        if (address == NULL)
            return ERR_UNSUPPORTED;
        memcpy((char *)pointers + functions[i].offset, &address, sizeof address);
    }
    return ERR_NONE;
}
