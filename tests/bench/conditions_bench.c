/* conditions_bench.c - puts whose condition names the newest change of a key that this program
 * knows.
 *
 *   conditions_bench ENDPOINT KEYS
 *
 * Writes so many keys, prints `ready`, and then takes lines from stdin:
 *
 *   plain|recent|random|any SECONDS RATE
 *
 * It keeps 64 puts outstanding (RATE 0), or sends RATE a second, and prints a JSON line. `plain`
 * has no condition; `recent` has keys that were written a moment ago; `random` has any of them, and
 * `any` too, but without a condition. */
#include "client/changeagent.h"
#include "cmd/changeagent/bench/histogram.h"
#include "common/bytes.h"
#include "common/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { OUTSTANDING = 64, CONNECTIONS = 8, BATCH = 1024, DATA_SIZE = 256, KEY_MAX = 24 };

/* What a slot writes, one put after the other. */
struct slot {
    uint64_t key, started_us;
    bool is_busy;
};

struct bench {
    struct ca *ca;
    uint64_t *ids; /* newest change of each key */
    uint64_t keys, seed;
    struct slot slots[OUTSTANDING];
    uint64_t done, refused;
    struct histogram histogram;
};

static char data[DATA_SIZE];

static void fail(struct bench *bench)
{
    fprintf(stderr, "%s\n", ca_last_error(bench->ca)->detail);
    exit(1);
}

static void name_key(char name[KEY_MAX], uint64_t key)
{
    snprintf(name, KEY_MAX, "key-%" PRIu64, key);
}

static void write_keys(struct bench *bench)
{
    static char names[BATCH][KEY_MAX];
    static struct ca_change changes[BATCH];
    for (uint64_t first = 0; first < bench->keys; first += BATCH) {
        struct ca_result result;
        size_t count = bench->keys - first < BATCH ? bench->keys - first : BATCH;
        for (size_t i = 0; i < count; i++) {
            name_key(names[i], first + i);
            changes[i] = (struct ca_change){.key = names[i], .data = {data, 16}};
        }
        if (ca_put(bench->ca, changes, count, &result) != CA_OK)
            fail(bench);
        for (size_t i = 0; i < count; i++)
            bench->ids[first + i] = result.id + i;
    }
}

/* Each slot has keys of its own, so that no put changes what another one expects. */
static uint64_t choose_key(struct bench *bench, uint64_t slot, bool is_random)
{
    bench->seed = bench->seed * 6364136223846793005u + 1442695040888963407u;
    uint64_t any = (bench->seed >> 33) % (bench->keys / OUTSTANDING);
    return (is_random ? any : 0) * OUTSTANDING + slot;
}

static void begin(struct bench *bench, uint64_t at, const char *kind, uint64_t started_us)
{
    struct slot *slot = &bench->slots[at];
    char name[KEY_MAX];
    slot->key = choose_key(bench, at, strcmp(kind, "random") == 0 || *kind == 'a');
    name_key(name, slot->key);
    struct ca_expect expect = {.key = name, .id = bench->ids[slot->key]};
    struct ca_put_options options = {.expect = &expect, .expect_count = *kind == 'r'};
    struct ca_change change = {.key = name, .data = {data, sizeof data}};
    if (ca_put_begin_with(bench->ca, NULL, &options, &change, 1, slot, NULL) != CA_OK)
        fail(bench);
    slot->started_us = started_us;
    slot->is_busy = true;
}

static void take_results(struct bench *bench)
{
    struct ca_result result;
    while (ca_next(bench->ca, &result) == CA_OK) {
        struct slot *slot = result.token;
        slot->is_busy = false;
        bench->refused += result.error.code != CA_OK;
        if (result.error.code != CA_OK)
            continue;
        bench->done++;
        bench->ids[slot->key] = result.id;
        histogram_add(&bench->histogram, clock_now_us() - slot->started_us);
    }
}

static void run(struct bench *bench, const char *kind, uint64_t seconds, uint64_t rate)
{
    uint64_t begin_us = clock_now_us(), end_us = begin_us + seconds * 1000000;
    uint64_t due_us = begin_us, now_us = begin_us;
    bench->done = bench->refused = 0;
    bench->histogram = (struct histogram){0};
    for (; now_us < end_us; now_us = clock_now_us()) {
        for (uint64_t at = 0; at < OUTSTANDING; at++) {
            if (bench->slots[at].is_busy || (rate > 0 && due_us > now_us))
                continue;
            begin(bench, at, kind, rate > 0 ? due_us : now_us);
            due_us += rate > 0 ? 1000000 / rate : 0;
        }
        ca_poll(bench->ca, 1);
        take_results(bench);
    }
    printf("{\"acked_per_s\": %.1f, \"refused\": %" PRIu64 ", \"p50_us\": %" PRIu64
           ", \"p99_us\": %" PRIu64 "}\n",
           (double)bench->done / (double)seconds, bench->refused,
           histogram_quantile(&bench->histogram, 0.5), histogram_quantile(&bench->histogram, 0.99));
    while (ca_outstanding(bench->ca) > 0) {
        ca_poll(bench->ca, 100);
        take_results(bench);
    }
}

int main(int argc, char **argv)
{
    static struct bench bench = {.seed = 1};
    const char *endpoints[CONNECTIONS];
    struct ca_options options = {.outstanding = OUTSTANDING, .spread = true};
    char line[64];
    bench.keys = argc > 2 ? strtoull(argv[2], NULL, 10) : 0;
    if (bench.keys < OUTSTANDING)
        return 2;
    for (size_t i = 0; i < CONNECTIONS; i++)
        endpoints[i] = argv[1];
    memset(data, 'x', sizeof data);
    bench.ids = bytes_zeroed(bench.keys, sizeof *bench.ids);
    if (ca_open(endpoints, CONNECTIONS, &options, &bench.ca) != CA_OK)
        return 1;
    write_keys(&bench);
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts("ready");
    while (fgets(line, sizeof line, stdin) != NULL) {
        char *end = strchr(line, ' ');
        if (end == NULL)
            return 2;
        *end = '\0';
        uint64_t seconds = strtoull(end + 1, &end, 10);
        run(&bench, line, seconds, strtoull(end, NULL, 10));
    }
    ca_close(bench.ca);
    bytes_free(bench.ids);
    return 0;
}
