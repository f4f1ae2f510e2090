/* large_load.c - writes or reads keys like shop/TENANT/order/UUID, and prints one line of JSON.
 *
 *     large_load ENDPOINTS insert|update|get random|time FROM TO BATCH OUTSTANDING RATE SECONDS
 *
 * Key number N always has the same name, so that a later run can update it. Its UUID is random
 * (version 4), or grows with N as it would with time (version 7). A tenth of the keys belongs to
 * the tenant `big`, and the rest to 5000 others. The tag is the key without its last word, as for a
 * published table.
 *
 * `insert` writes the keys FROM to TO-1 once, `update` writes random ones of them, and `get` reads
 * random ones. RATE is in keys a second, and 0 means full speed. The run ends after SECONDS, or at
 * SIGTERM, when all requests have their replies. */
#include "client/changeagent.h"
#include "common/clock.h"
#include "tests/bench/fleet_content.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    TENANTS = 5000,
    ENDPOINTS_MAX = 8,
    BATCH_MAX = 1000,
    KEY_BYTES = 96,
    TAG_BYTES = 32,
    VALUE_BYTES = 200,
    VALUE_OFFSETS = 1 << 20,
    US_PER_S = 1000000,
    POLL_MS = 5,
};

static const uint64_t FIRST_KEY_MS = 1700000000000;

struct load {
    struct ca *ca;
    bool is_insert, is_in_time_order;
    uint64_t from, to, batch, outstanding, rate, seconds;
    uint64_t begin_us, seed, sent, keys, failed, slowest_us;
    const char *first_error;
    char values[VALUE_OFFSETS + VALUE_BYTES];
};

/* A put in flight. */
struct put {
    uint64_t begin_us, keys;
};

static volatile sig_atomic_t is_stopping;

static void on_signal(int number)
{
    is_stopping = number;
}

/* SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x += 0x9e3779b97f4a7c15;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

static void name_key(const struct load *load, uint64_t number, char *key, char *tag)
{
    uint64_t high = mix(3 * number), low = mix(3 * number + 1), tenant = mix(3 * number + 2);
    if (load->is_in_time_order)
        high = (FIRST_KEY_MS + number) << 16 | (high & 0xffff);
    if (tenant % 10 == 0)
        (void)snprintf(tag, TAG_BYTES, "shop/big/order");
    else
        (void)snprintf(tag, TAG_BYTES, "shop/t%04" PRIu64 "/order", tenant / 10 % TENANTS);
    (void)snprintf(key, KEY_BYTES,
                   "%s/%08" PRIx64 "-%04" PRIx64 "-%d%03" PRIx64 "-%04" PRIx64 "-%012" PRIx64, tag,
                   high >> 32, high >> 16 & 0xffff, load->is_in_time_order ? 7 : 4, high & 0xfff,
                   0x8000 | low >> 50, low & 0xffffffffffff);
}

static uint64_t next_number(struct load *load)
{
    uint64_t offset = load->is_insert ? load->sent : mix(load->seed++) % (load->to - load->from);
    load->sent++;
    return load->from + offset;
}

static void count_reply(struct load *load, uint64_t begin_us, enum ca_code code, uint64_t keys)
{
    uint64_t took_us = clock_now_us() - begin_us;
    if (took_us > load->slowest_us)
        load->slowest_us = took_us;
    if (code == CA_OK)
        load->keys += keys;
    else if (load->failed++ == 0)
        load->first_error = ca_code_name(code);
}

static bool has_all_keys(const struct load *load)
{
    return load->is_insert && load->from + load->sent == load->to;
}

static bool is_over(const struct load *load)
{
    return is_stopping || has_all_keys(load) ||
           clock_now_us() - load->begin_us > load->seconds * US_PER_S;
}

static bool is_due(const struct load *load)
{
    return load->sent * US_PER_S <= (clock_now_us() - load->begin_us) * load->rate ||
           load->rate == 0;
}

static void begin_put(struct load *load)
{
    static char keys[BATCH_MAX][KEY_BYTES], tags[BATCH_MAX][TAG_BYTES];
    static const char *tag_lists[BATCH_MAX];
    static struct ca_change changes[BATCH_MAX];
    size_t count = 0;
    for (; count < load->batch && !has_all_keys(load); count++) {
        name_key(load, next_number(load), keys[count], tags[count]);
        tag_lists[count] = tags[count];
        changes[count] = (struct ca_change){
            .key = keys[count],
            .tags = &tag_lists[count],
            .tag_count = 1,
            .data = {load->values + mix(load->seed++) % VALUE_OFFSETS, VALUE_BYTES}};
    }
    struct put *put = bytes_zeroed(1, sizeof *put);
    *put = (struct put){clock_now_us(), count};
    enum ca_code code = ca_put_begin(load->ca, NULL, changes, count, put, NULL);
    if (code != CA_OK) {
        count_reply(load, put->begin_us, code, 0);
        bytes_free(put);
    }
}

static void run_puts(struct load *load)
{
    while (!is_over(load) || ca_outstanding(load->ca) > 0) {
        if (!is_over(load) && is_due(load) && ca_outstanding(load->ca) < load->outstanding)
            begin_put(load);
        else
            ca_poll(load->ca, POLL_MS);
        for (struct ca_result result; ca_next(load->ca, &result) == CA_OK;) {
            struct put *put = result.token;
            count_reply(load, put->begin_us, result.error.code, put->keys);
            bytes_free(put);
        }
    }
}

static void get_key(struct load *load)
{
    char key[KEY_BYTES], tag[TAG_BYTES];
    struct ca_page *page;
    name_key(load, next_number(load), key, tag);
    uint64_t begin_us = clock_now_us();
    enum ca_code code = ca_get_key(load->ca, key, &page);
    count_reply(load, begin_us, code, 1);
    if (code == CA_OK)
        ca_page_close(page);
}

static void run_gets(struct load *load)
{
    while (!is_over(load)) {
        if (is_due(load))
            get_key(load);
        else
            usleep(POLL_MS * 1000);
    }
}

static void read_arguments(struct load *load, char **argv)
{
    uint64_t *const numbers[] = {&load->from,        &load->to,   &load->batch,
                                 &load->outstanding, &load->rate, &load->seconds};
    load->is_insert = strcmp(argv[2], "insert") == 0;
    load->is_in_time_order = strcmp(argv[3], "time") == 0;
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        *numbers[i] = strtoull(argv[4 + i], NULL, 10);
    require(load->from < load->to, "FROM must be less than TO");
    require(load->batch >= 1 && load->batch <= BATCH_MAX, "BATCH must be from 1 to 1000");
}

static void open_handle(struct load *load, char *list)
{
    const char *endpoints[ENDPOINTS_MAX];
    size_t count = 0;
    while (list != NULL && count < ENDPOINTS_MAX)
        endpoints[count++] = strsep(&list, ",");
    require(ca_open(endpoints, count, NULL, &load->ca) == CA_OK, "cannot open a handle");
}

int main(int argc, char **argv)
{
    static struct load load = {.first_error = ""};
    (void)signal(SIGTERM, on_signal);
    require(argc == 10, "usage: large_load ENDPOINTS insert|update|get random|time FROM TO BATCH "
                        "OUTSTANDING RATE SECONDS");
    read_arguments(&load, argv);
    open_handle(&load, argv[1]);
    for (size_t i = 0; i < sizeof load.values; i++)
        load.values[i] = "0123456789abcdef"[mix(i) & 15];
    load.seed = random_u64();
    load.begin_us = clock_now_us();
    puts("started");
    (void)fflush(stdout);
    (strcmp(argv[2], "get") == 0 ? run_gets : run_puts)(&load);
    printf("{\"keys\":%" PRIu64 ",\"slowest_ms\":%" PRIu64 ",\"failed\":%" PRIu64
           ",\"error\":\"%s\"}\n",
           load.keys, load.slowest_us / 1000, load.failed, load.first_error);
    ca_close(load.ca);
    return 0;
}
