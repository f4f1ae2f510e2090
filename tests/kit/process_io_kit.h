/* process_io_kit.h - the bytes that this process has read and written with system calls. */
#ifndef TESTS_KIT_PROCESS_IO_KIT_H
#define TESTS_KIT_PROCESS_IO_KIT_H

#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* `name` is "rchar:" for the bytes read, or "wchar:" for the bytes written. */
static inline uint64_t process_io(const char *name)
{
    char text[512] = {0};
    FILE *file = fopen("/proc/self/io", "r");
    CHECK(file != NULL);
    CHECK(fread(text, 1, sizeof text - 1, file) > 0);
    fclose(file);
    const char *line = strstr(text, name);
    CHECK(line != NULL);
    return strtoull(line + strlen(name), NULL, 10);
}

#endif
