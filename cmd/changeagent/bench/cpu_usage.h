/* cpu_usage.h - the processor time of servers on this machine.
 *
 * Everything is read from /proc; no server is asked. A server is a supervisor with all its
 * children, or one process that the user named. */
#ifndef CMD_CHANGEAGENT_BENCH_CPU_USAGE_H
#define CMD_CHANGEAGENT_BENCH_CPU_USAGE_H

#include <stdbool.h>
#include <stdint.h>

enum { CPU_USAGE_SERVERS_MAX = 64, CPU_USAGE_CHILDREN_MAX = 16 };

struct local_server {
    long pid;
    uint64_t start; /* start time: a later process may get the same pid */
    bool is_single; /* one process, counted without its children */
    long children[CPU_USAGE_CHILDREN_MAX];
    uint32_t child_count;
    uint64_t ticks; /* at cpu_usage_begin */
};

/* Zeroed is empty; there is nothing to close. */
struct cpu_usage {
    struct local_server servers[CPU_USAGE_SERVERS_MAX];
    uint32_t count;
};

/* Adds the processes of a list "PID,PID", each as a single process. Those that do not exist are
 * left out. */
void cpu_usage_add_named(struct cpu_usage *usage, const char *pids);

/* Adds the servers that listen on these endpoints. A local endpoint on which nobody listens uses no
 * processor and is skipped. If an endpoint is on another machine, or its server cannot be
 * identified, the result is empty: a partial sum would look like the whole. */
void cpu_usage_find_servers(struct cpu_usage *usage, const char *const *endpoints, uint32_t count);

/* Starts the measurement. Servers that have ended are removed. */
void cpu_usage_begin(struct cpu_usage *usage);

/* Returns the seconds of processor time since cpu_usage_begin, including children that started or
 * ended meanwhile. A server whose supervisor has ended counts nothing, so the sum is then too low;
 * NAN if none is left. */
double cpu_usage_end(struct cpu_usage *usage);

#endif
