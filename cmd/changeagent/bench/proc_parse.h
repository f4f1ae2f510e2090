/* proc_parse.h - parses lines of /proc and the text of an endpoint.
 *
 * Pure: nothing is opened here. Text that does not parse is refused. */
#ifndef CMD_CHANGEAGENT_BENCH_PROC_PARSE_H
#define CMD_CHANGEAGENT_BENCH_PROC_PARSE_H

#include <stdbool.h>
#include <stdint.h>

enum { PROC_ADDRESS_SIZE = 16, PROC_HOST_MAX = 256, PROC_PORT_MAX = 6 };

/* A listening TCP socket. Addresses are IPv6; IPv4 is mapped into it. */
struct listener {
    uint8_t address[PROC_ADDRESS_SIZE];
    uint32_t port;
    uint64_t inode;
};

struct process {
    char name[64], state;
    long parent;
    uint64_t own, reaped, start; /* ticks: its own CPU, that of children it has waited for */
};

/* Maps an IPv4 address of 4 bytes, in network byte order, into IPv6. */
void proc_parse_map_v4(uint8_t address[PROC_ADDRESS_SIZE], const void *v4);

/* Parses a line of /proc/net/tcp or tcp6. False: it is not a listening socket. */
bool proc_parse_listener(const char *line, struct listener *listener);

/* Whether a connection to this address and port reaches the listener. */
bool proc_parse_covers(const struct listener *listener, const uint8_t *address, uint32_t port);

/* Parses the text of /proc/PID/stat. */
bool proc_parse_process(const char *text, struct process *process);

/* Splits "tcp://host:port" or "tcp://[host]:port". False: it is neither. */
bool proc_parse_endpoint(const char *endpoint, char host[PROC_HOST_MAX], char port[PROC_PORT_MAX]);

#endif
