/* log_limit.h - lets each line into the log of a program once, and then once a minute, however
 * often its reason occurs. Pure: time is an argument. */
#ifndef CLIENT_C_HANDLE_LOG_LIMIT_H
#define CLIENT_C_HANDLE_LOG_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

enum { LOG_LIMIT_LINES = 64, LOG_LIMIT_MS = 60000 };

/* The lines logged last, by their hashes. Zeroed, it has none. */
struct log_limit {
    struct {
        uint64_t hash, until_ms;
    } lines[LOG_LIMIT_LINES];
    uint32_t next;
};

bool log_limit_allows(struct log_limit *limit, const char *line, uint64_t now_ms);

#endif
