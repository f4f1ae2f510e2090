/* puts.c - writes keys with the C library, as ../rivals/libraries.py describes.
 *
 * It is also compiled with the libraries of earlier releases, so it uses only the public header. */
#include "client/changeagent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { DEADLINE_MS = 2000, PUTS_MAX = 1 << 22, DATA_BYTES_MAX = 1 << 20, ENDPOINTS_MAX = 8 };

static struct put {
    uint64_t id, begun_us, took_us;
} all_puts[PUTS_MAX];

static uint64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static bool begin_put(struct ca *ca, const char *terms, const char *prefix, struct ca_bytes data,
                      size_t number)
{
    char key[256];
    snprintf(key, sizeof key, "%s%zu", prefix, number);
    const struct ca_change change = {.key = key, .data = data};
    const struct ca_expect is_new = {.key = key};
    const struct ca_put_options options = {
        .expect = &is_new,
        .expect_count = strcmp(terms, "condition") == 0,
        .deadline_ms = strcmp(terms, "deadline") == 0 ? DEADLINE_MS : 0,
    };
    all_puts[number].begun_us = now_us();
    return ca_put_begin_with(ca, NULL, &options, &change, 1, &all_puts[number], NULL) == CA_OK;
}

static void take_results(struct ca *ca)
{
    struct ca_result result;
    ca_poll(ca, 100);
    while (ca_next(ca, &result) == CA_OK) {
        struct put *put = result.token;
        put->id = result.error.code == CA_OK ? result.id : 0;
        put->took_us = now_us() - put->begun_us;
    }
}

int main(int argc, char **argv)
{
    static char bytes[DATA_BYTES_MAX];
    struct ca *ca;
    const char *endpoints[ENDPOINTS_MAX];
    size_t endpoint_count = 0;
    if (argc != 7 || strtoul(argv[5], NULL, 10) > sizeof bytes)
        return 2;
    while (argv[1] != NULL && endpoint_count < ENDPOINTS_MAX)
        endpoints[endpoint_count++] = strsep(&argv[1], ",");
    if (ca_open(endpoints, endpoint_count, NULL, &ca) != CA_OK)
        return 2;
    const struct ca_bytes data = {memset(bytes, 'x', sizeof bytes), strtoul(argv[5], NULL, 10)};
    size_t count = 0, outstanding = strtoul(argv[4], NULL, 10);
    uint64_t end_us = now_us() + strtoul(argv[6], NULL, 10) * 1000000;
    while (now_us() < end_us && count + outstanding <= PUTS_MAX) {
        while (ca_outstanding(ca) < outstanding)
            if (!begin_put(ca, argv[2], argv[3], data, count++))
                return 1;
        take_results(ca);
    }
    while (ca_outstanding(ca) > 0)
        take_results(ca);
    for (size_t i = 0; i < count; i++)
        printf("%llu %llu\n", (unsigned long long)all_puts[i].id,
               (unsigned long long)all_puts[i].took_us);
    ca_close(ca);
    return 0;
}
