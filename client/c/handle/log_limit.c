/* log_limit.c - a ring buffer of recently logged lines; see log_limit.h. */
#include "client/c/handle/log_limit.h"

/* FNV-1a. A collision would only suppress a log line. */
static uint64_t hash_of(const char *line)
{
    uint64_t hash = 0xcbf29ce484222325;
    for (; *line != '\0'; line++)
        hash = (hash ^ (uint8_t)*line) * 0x100000001b3;
    return hash;
}

bool log_limit_allows(struct log_limit *limit, const char *line, uint64_t now_ms)
{
    uint64_t hash = hash_of(line);
    for (uint32_t i = 0; i < LOG_LIMIT_LINES; i++)
        if (limit->lines[i].hash == hash && now_ms < limit->lines[i].until_ms)
            return false;
    uint32_t slot = limit->next++ % LOG_LIMIT_LINES;
    limit->lines[slot].hash = hash;
    limit->lines[slot].until_ms = now_ms + LOG_LIMIT_MS;
    return true;
}
