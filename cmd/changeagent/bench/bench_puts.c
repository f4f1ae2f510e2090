#include "cmd/changeagent/bench/bench_puts.h"

#include "cmd/changeagent/data/put_terms.h"
#include "common/bytes.h"
#include "common/clock.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    DATA_SIZE = 256,
    DISTINCT = 1000,
    BODIES_MIN = 256,
    BODIES_MAX = 1 << 17,
};

static uint64_t value_or(uint64_t value, uint64_t preset)
{
    return value > 0 ? value : preset;
}

static uint64_t tag_count_of(const struct args *args)
{
    uint64_t capacity = ARGS_LIST_MAX - args->tags.count;
    return args->tag_per_put < capacity ? args->tag_per_put : capacity;
}

/* Returns how many different put bodies to generate, so that each distinct tag appears in at least
 * one body. */
static uint32_t body_count_of(const struct args *args)
{
    uint64_t tags = tag_count_of(args), distinct = value_or(args->distinct_tags, DISTINCT),
             wanted = tags > 0 ? (distinct + tags - 1) / tags : 0;
    return (uint32_t)(wanted > BODIES_MIN ? wanted : BODIES_MIN);
}

bool bench_puts_fit(const struct args *args)
{
    uint32_t bodies = body_count_of(args);
    return bodies <= BODIES_MAX && bodies * value_or(args->size, DATA_SIZE) <= MiB(256);
}

/* Returns the key of put `number`, or NULL if it has none. With --keys, the order is scattered, so
 * that adjacent keys are not written consecutively. */
static const char *choose_key(struct bench_puts *puts, uint64_t number)
{
    uint64_t keys = puts->args->keys;
    if (puts->args->if_absent)
        snprintf(puts->key, sizeof puts->key, "%s-%" PRIu64, puts->run, number);
    else if (keys > 0)
        snprintf(puts->key, sizeof puts->key, "key-%" PRIu64, number * 2654435761u % keys);
    else
        return NULL;
    return puts->key;
}

/* Builds the change of put `number`. The result points into `puts`, and is valid until the next
 * call. */
static struct ca_change make_change(struct bench_puts *puts, uint64_t number)
{
    const struct args *args = puts->args;
    uint64_t tags = tag_count_of(args), distinct = value_or(args->distinct_tags, DISTINCT);
    for (uint64_t t = 0; t < tags; t++) {
        snprintf(puts->names[t], sizeof puts->names[t], "tag-%" PRIu64,
                 (number % puts->body_count * tags + t) % distinct);
        puts->tags[t] = puts->names[t];
    }
    for (uint32_t t = 0; t < args->tags.count; t++)
        puts->tags[tags + t] = args->tags.at[t];
    return (struct ca_change){.key = choose_key(puts, number),
                              .tags = puts->tags,
                              .tag_count = (uint32_t)tags + args->tags.count,
                              .data = {puts->data, value_or(args->size, DATA_SIZE)}};
}

static void fill_data(struct bench_puts *puts, uint64_t number)
{
    for (uint64_t at = 0; at < value_or(puts->args->size, DATA_SIZE); at++)
        puts->data[at] = (char)('a' + (at * 7 + at / 26 + number) % 26);
}

static int encode_bodies(struct bench_puts *puts, struct ca *ca)
{
    puts->bodies = bytes_zeroed(puts->body_count, sizeof *puts->bodies);
    for (uint32_t i = 0; i < puts->body_count; i++) {
        struct bench_body *body = &puts->bodies[i];
        fill_data(puts, i);
        struct ca_change change = make_change(puts, i);
        if (ca_body_encode(ca, &change, 1, &body->data, &body->size) != CA_OK)
            return args_fail(ca_last_error(ca));
    }
    return EXIT_OK;
}

int bench_puts_open(struct bench_puts *puts, struct ca *ca, const struct args *args)
{
    puts->args = args;
    int code = put_terms_read_reply(args, &puts->options);
    if (code == EXIT_OK && args->if_absent && args->keys > 0)
        code = args_usage(
            args, "--if-absent writes a new key each time, so it cannot be used with --keys");
    if (code != EXIT_OK)
        return code;
    puts->is_plain = !args->if_absent && args->keys == 0 && args->deadline_ms == 0 &&
                     puts->options.ack == CA_ACK_QUORUM;
    puts->body_count = body_count_of(args);
    puts->data = bytes_zeroed(1, value_or(args->size, DATA_SIZE));
    snprintf(puts->run, sizeof puts->run, "%" PRIx64, clock_wall_ns(NULL));
    fill_data(puts, 0);
    return puts->is_plain ? encode_bodies(puts, ca) : EXIT_OK;
}

void bench_puts_close(struct bench_puts *puts)
{
    for (uint32_t i = 0; i < puts->body_count && puts->bodies != NULL; i++)
        ca_body_free(puts->bodies[i].data);
    bytes_free(puts->bodies);
    bytes_free(puts->data);
    *puts = (struct bench_puts){0};
}

enum ca_code bench_puts_begin(struct bench_puts *puts, struct ca *ca, void *token)
{
    enum ca_code code;
    if (puts->is_plain) {
        const struct bench_body *body = &puts->bodies[puts->next % puts->body_count];
        code = ca_put_body(ca, NULL, (struct ca_bytes){body->data, body->size}, token, NULL);
    } else {
        struct ca_change change = make_change(puts, puts->next);
        const struct ca_expect absent = {.key = change.key};
        struct ca_put_options options = puts->options;
        options.expect = &absent;
        options.expect_count = puts->args->if_absent;
        code = ca_put_begin_with(ca, NULL, &options, &change, 1, token, NULL);
    }
    puts->next += code == CA_OK;
    return code;
}
