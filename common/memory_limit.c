#include "common/memory_limit.h"

#include "common/file.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

uint64_t memory_limit_bytes(const char *root)
{
    char groups[4096], path[PATH_MAX], number[32];
    uint64_t bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    (void)snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    (void)file_read_start(path, groups, sizeof groups);
    char *v1 = strstr(groups, ":memory:/"), *line = v1 != NULL ? v1 : strstr(groups, "0::/");
    if (line == NULL)
        return bytes;
    char *group = strchr(line, '/');
    for (char *end = group + strcspn(group, "\n"); end != NULL; end = strrchr(group, '/')) {
        *end = '\0';
        (void)snprintf(path, sizeof path, "%s/sys/fs/cgroup%s%s/memory.%s", root,
                       v1 != NULL ? "/memory" : "", group, v1 != NULL ? "limit_in_bytes" : "max");
        (void)file_read_start(path, number, sizeof number);
        uint64_t limit = strtoull(number, NULL, 10); /* 0 for "max", or without a file */
        bytes = limit > 0 ? min_u64(bytes, limit) : bytes;
    }
    return bytes;
}
