/* cpu_usage.c - finds the supervisor behind an endpoint: the address leads to a listening socket,
 * the socket to the process that holds it, and the process to its parent.
 *
 * /proc changes while it is read, so a line that does not parse and a process that has ended are
 * skipped. */
#include "cmd/changeagent/bench/cpu_usage.h"
#include "cmd/changeagent/bench/proc_parse.h"
#include "common/file.h"

#include <dirent.h>
#include <inttypes.h>
#include <math.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SUPERVISOR "changeagentd"

/* Listening sockets whose supervisor is wanted, and whether it was found. */
struct socket_search {
    uint64_t inodes[CPU_USAGE_SERVERS_MAX];
    bool found[CPU_USAGE_SERVERS_MAX];
    uint32_t count;
};

/* ---- processes ------------------------------------------------------------------------------- */

static bool read_process(long pid, struct process *process)
{
    char path[64], text[1024];
    snprintf(path, sizeof path, "/proc/%ld/stat", pid);
    return file_read_start(path, text, sizeof text) > 0 && proc_parse_process(text, process);
}

/* Returns 0 after the last one. */
static long next_process(DIR *proc)
{
    for (struct dirent *entry; (entry = readdir(proc)) != NULL;) {
        long pid = strtol(entry->d_name, NULL, 10);
        if (pid > 0)
            return pid;
    }
    return 0;
}

static void add_server(struct cpu_usage *usage, long pid, uint64_t start, bool is_single)
{
    for (uint32_t i = 0; i < usage->count; i++)
        if (usage->servers[i].pid == pid)
            return;
    if (usage->count < CPU_USAGE_SERVERS_MAX)
        usage->servers[usage->count++] =
            (struct local_server){.pid = pid, .start = start, .is_single = is_single};
}

static void add_child(struct cpu_usage *usage, long parent, long pid)
{
    for (uint32_t i = 0; i < usage->count; i++) {
        struct local_server *server = &usage->servers[i];
        if (server->pid == parent && !server->is_single &&
            server->child_count < CPU_USAGE_CHILDREN_MAX)
            server->children[server->child_count++] = pid;
    }
}

static void list_children(struct cpu_usage *usage)
{
    struct process process;
    DIR *proc = opendir("/proc");
    for (uint32_t i = 0; i < usage->count; i++)
        usage->servers[i].child_count = 0;
    if (proc == NULL)
        return;
    for (long pid; (pid = next_process(proc)) > 0;)
        if (read_process(pid, &process))
            add_child(usage, process.parent, pid);
    closedir(proc);
}

/* When a child ends, its ticks are added to those of the supervisor that waits for it. The
 * supervisor is read first: a child that ends in between is missed, and not counted twice. */
static bool read_ticks(const struct local_server *server, uint64_t *ticks)
{
    struct process process;
    if (!read_process(server->pid, &process) || process.start != server->start ||
        process.state == 'Z' || process.state == 'X')
        return false;
    *ticks = process.own + (server->is_single ? 0 : process.reaped);
    for (uint32_t i = 0; i < server->child_count; i++)
        if (read_process(server->children[i], &process) && process.parent == server->pid)
            *ticks += process.own + process.reaped;
    return true;
}

/* ---- from endpoints to supervisors ----------------------------------------------------------- */

static bool find_listener_in(const char *path, const uint8_t *address, uint32_t port,
                             uint64_t *inode)
{
    char line[512];
    struct listener listener;
    bool found = false;
    FILE *file = fopen(path, "re");
    while (file != NULL && !found && fgets(line, sizeof line, file) != NULL)
        found = proc_parse_listener(line, &listener) && proc_parse_covers(&listener, address, port);
    if (file != NULL)
        fclose(file);
    if (found)
        *inode = listener.inode;
    return found;
}

static void add_inode(struct socket_search *search, uint64_t inode)
{
    for (uint32_t i = 0; i < search->count; i++)
        if (search->inodes[i] == inode)
            return;
    if (search->count < CPU_USAGE_SERVERS_MAX)
        search->inodes[search->count++] = inode;
}

/* Binds a socket to the address, which succeeds only for an address of this machine. */
static bool is_local(const struct addrinfo *info)
{
    struct sockaddr_storage address = {0};
    memcpy(&address, info->ai_addr, info->ai_addrlen);
    if (info->ai_family == AF_INET)
        ((struct sockaddr_in *)&address)->sin_port = 0;
    else
        ((struct sockaddr_in6 *)&address)->sin6_port = 0;
    int fd = socket(info->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool local = fd >= 0 && bind(fd, (struct sockaddr *)&address, info->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    return local;
}

static bool find_listener(const struct addrinfo *info, uint64_t *inode)
{
    uint8_t address[PROC_ADDRESS_SIZE];
    uint32_t port;
    if (info->ai_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)info->ai_addr;
        proc_parse_map_v4(address, &v4->sin_addr);
        port = ntohs(v4->sin_port);
    } else {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)info->ai_addr;
        memcpy(address, &v6->sin6_addr, PROC_ADDRESS_SIZE);
        port = ntohs(v6->sin6_port);
    }
    return find_listener_in("/proc/net/tcp", address, port, inode) ||
           find_listener_in("/proc/net/tcp6", address, port, inode);
}

/* False: the endpoint is not on this machine. */
static bool add_endpoint(struct socket_search *search, const char *endpoint)
{
    char host[PROC_HOST_MAX], port[PROC_PORT_MAX];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *infos;
    bool local = false, found = false;
    uint64_t inode;
    if (!proc_parse_endpoint(endpoint, host, port) || getaddrinfo(host, port, &hints, &infos) != 0)
        return false;
    for (const struct addrinfo *info = infos; info != NULL && !found; info = info->ai_next) {
        bool is_ip = info->ai_family == AF_INET || info->ai_family == AF_INET6;
        if (is_ip && is_local(info)) {
            local = true;
            found = find_listener(info, &inode);
        }
    }
    freeaddrinfo(infos);
    if (found)
        add_inode(search, inode);
    return local;
}

/* Adds the supervisor that started this process. False: its parent is not a supervisor. */
static bool add_supervisor(struct cpu_usage *usage, long pid)
{
    struct process process, parent;
    if (!read_process(pid, &process) || !read_process(process.parent, &parent) ||
        strcmp(parent.name, SUPERVISOR) != 0)
        return false;
    add_server(usage, process.parent, parent.start, false);
    return true;
}

static void search_process(struct socket_search *search, struct cpu_usage *usage, long pid)
{
    char path[64], link[64];
    uint64_t inode;
    snprintf(path, sizeof path, "/proc/%ld/fd", pid);
    DIR *fds = opendir(path);
    if (fds == NULL)
        return;
    for (struct dirent *entry; (entry = readdir(fds)) != NULL;) {
        ssize_t size = readlinkat(dirfd(fds), entry->d_name, link, sizeof link - 1);
        link[size > 0 ? size : 0] = 0;
        if (sscanf(link, "socket:[%" SCNu64 "]", &inode) != 1)
            continue;
        for (uint32_t i = 0; i < search->count; i++)
            if (search->inodes[i] == inode && add_supervisor(usage, pid))
                search->found[i] = true;
    }
    closedir(fds);
}

/* False: a socket is held by a process that we may not inspect, or that has no supervisor. */
static bool find_supervisors(struct socket_search *search, struct cpu_usage *usage)
{
    bool all = true;
    DIR *proc = opendir("/proc");
    if (proc == NULL)
        return false;
    for (long pid; (pid = next_process(proc)) > 0;)
        search_process(search, usage, pid);
    closedir(proc);
    for (uint32_t i = 0; i < search->count; i++)
        all = all && search->found[i];
    return all;
}

/* ---- public ---------------------------------------------------------------------------------- */

void cpu_usage_add_named(struct cpu_usage *usage, const char *pids)
{
    struct process process;
    for (const char *at = pids; *at != 0;) {
        char *end;
        long pid = strtol(at, &end, 10);
        if (end == at)
            return;
        if (read_process(pid, &process))
            add_server(usage, pid, process.start, true);
        at = *end == ',' ? end + 1 : end;
    }
}

void cpu_usage_find_servers(struct cpu_usage *usage, const char *const *endpoints, uint32_t count)
{
    struct socket_search search = {0};
    bool all = true;
    for (uint32_t i = 0; i < count && all; i++)
        all = add_endpoint(&search, endpoints[i]);
    if (!all || !find_supervisors(&search, usage))
        usage->count = 0;
    list_children(usage);
}

/* The children are those found by cpu_usage_find_servers: to read all of /proc here would delay the
 * writes that are being measured. */
void cpu_usage_begin(struct cpu_usage *usage)
{
    for (uint32_t i = 0; i < usage->count; i++)
        if (!read_ticks(&usage->servers[i], &usage->servers[i].ticks))
            usage->servers[i--] = usage->servers[--usage->count];
}

double cpu_usage_end(struct cpu_usage *usage)
{
    uint64_t sum = 0, ticks;
    bool any = false;
    list_children(usage);
    for (uint32_t i = 0; i < usage->count; i++) {
        const struct local_server *server = &usage->servers[i];
        if (!read_ticks(server, &ticks))
            continue;
        any = true;
        sum += ticks > server->ticks ? ticks - server->ticks : 0;
    }
    return any ? (double)sum / (double)sysconf(_SC_CLK_TCK) : NAN;
}
