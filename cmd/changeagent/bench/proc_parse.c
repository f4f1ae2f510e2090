#include "cmd/changeagent/bench/proc_parse.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { TCP_LISTEN = 10 };

void proc_parse_map_v4(uint8_t address[PROC_ADDRESS_SIZE], const void *v4)
{
    memset(address, 0, PROC_ADDRESS_SIZE);
    memset(address + 10, 0xff, 2);
    memcpy(address + 12, v4, 4);
}

/* The kernel prints an address as numbers of four bytes each, in the byte order of this machine. */
static bool parse_address(const char *hex, uint8_t address[PROC_ADDRESS_SIZE])
{
    uint32_t words[4] = {0};
    size_t count = strlen(hex) / 8;
    if (strlen(hex) != 8 && strlen(hex) != 32)
        return false;
    for (size_t i = 0; i < count; i++)
        if (sscanf(hex + 8 * i, "%8" SCNx32, &words[i]) != 1)
            return false;
    if (count == 1)
        proc_parse_map_v4(address, words);
    else
        memcpy(address, words, PROC_ADDRESS_SIZE);
    return true;
}

bool proc_parse_listener(const char *line, struct listener *listener)
{
    char hex[33];
    uint32_t state;
    return sscanf(line,
                  " %*u: %32[0-9A-Fa-f]:%4" SCNx32 " %*[0-9A-Fa-f]:%*x %2" SCNx32
                  " %*x:%*x %*x:%*x %*x %*u %*u %" SCNu64,
                  hex, &listener->port, &state, &listener->inode) == 4 &&
           state == TCP_LISTEN && parse_address(hex, listener->address);
}

bool proc_parse_covers(const struct listener *listener, const uint8_t *address, uint32_t port)
{
    static const uint8_t any[PROC_ADDRESS_SIZE], none[4];
    uint8_t any_v4[PROC_ADDRESS_SIZE];
    proc_parse_map_v4(any_v4, none);
    if (listener->port != port)
        return false;
    return memcmp(listener->address, address, PROC_ADDRESS_SIZE) == 0 ||
           memcmp(listener->address, any, PROC_ADDRESS_SIZE) == 0 ||
           (memcmp(listener->address, any_v4, PROC_ADDRESS_SIZE) == 0 &&
            memcmp(address, any_v4, PROC_ADDRESS_SIZE - 4) == 0);
}

/* The name may contain spaces and brackets, so it ends at the last closing bracket. */
bool proc_parse_process(const char *text, struct process *process)
{
    uint64_t user, system, reaped_user, reaped_system;
    const char *open = strchr(text, '('), *close = strrchr(text, ')');
    if (open == NULL || close == NULL || close < open)
        return false;
    snprintf(process->name, sizeof process->name, "%.*s", (int)(close - open - 1), open + 1);
    if (sscanf(close + 1,
               " %c %ld %*d %*d %*d %*d %*u %*u %*u %*u %*u %" SCNu64 " %" SCNu64 " %" SCNu64
               " %" SCNu64 " %*d %*d %*d %*d %" SCNu64,
               &process->state, &process->parent, &user, &system, &reaped_user, &reaped_system,
               &process->start) != 7)
        return false;
    process->own = user + system;
    process->reaped = reaped_user + reaped_system;
    return true;
}

bool proc_parse_endpoint(const char *endpoint, char host[PROC_HOST_MAX], char port[PROC_PORT_MAX])
{
    if (strncmp(endpoint, "tcp://", 6) != 0)
        return false;
    const char *begin = endpoint + 6, *colon = strrchr(begin, ':');
    if (colon == NULL || strlen(colon + 1) >= PROC_PORT_MAX)
        return false;
    const char *end = colon;
    if (*begin == '[' && end[-1] == ']') {
        begin++;
        end--;
    }
    if (end <= begin || end - begin >= PROC_HOST_MAX)
        return false;
    snprintf(host, PROC_HOST_MAX, "%.*s", (int)(end - begin), begin);
    snprintf(port, PROC_PORT_MAX, "%s", colon + 1);
    return true;
}
