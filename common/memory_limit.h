/* memory_limit.h - how much memory this process may use. */
#ifndef COMMON_MEMORY_LIMIT_H
#define COMMON_MEMORY_LIMIT_H

#include <stdint.h>

/* Returns the machine's memory, or the lowest limit of this process's cgroup and its parents if
 * that is less. `root` is the directory that contains /proc and /sys, which is normally "". */
uint64_t memory_limit_bytes(const char *root);

#endif
