/* log_limit.h - limits identical lines in the program's log to one per minute. Pure: the time is
 * passed as an argument. */
#ifndef CLIENT_C_HANDLE_LOG_LIMIT_H
#define CLIENT_C_HANDLE_LOG_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

enum { LOG_LIMIT_LINES = 64, LOG_LIMIT_MS = 60000 };

/* The hashes of the most recently logged lines. A zeroed struct is empty. */
struct log_limit {
    struct {
        uint64_t hash, until_ms;
    } lines[LOG_LIMIT_LINES];
    uint32_t next;
};

bool log_limit_allows(struct log_limit *limit, const char *line, uint64_t now_ms);

#endif
