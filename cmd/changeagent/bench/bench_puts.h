/* bench_puts.h - the puts of the verb bench: what each one writes, and on which terms. */
#ifndef CMD_CHANGEAGENT_BENCH_BENCH_PUTS_H
#define CMD_CHANGEAGENT_BENCH_BENCH_PUTS_H

#include "cmd/changeagent/args.h"

enum { BENCH_PUTS_TAGS = 2 }; /* of a change, unless --tags says otherwise */

struct bench_body {
    void *data;
    size_t size;
};

/* Zeroed is closed. */
struct bench_puts {
    const struct args *args;
    struct ca_put_options options;
    bool is_plain;             /* the bodies are encoded before the measurement, and sent in turn */
    struct bench_body *bodies; /* if it is plain */
    uint32_t body_count;
    uint64_t next; /* number of the next put */
    char run[24];  /* begins the keys of --if-absent, which no other run has */
    char names[ARGS_LIST_MAX][32], key[64];
    const char *tags[ARGS_LIST_MAX];
    char *data;
};

/* False: --size and --distinct-tags need too much memory. */
bool bench_puts_fit(const struct args *args);

/* Returns EXIT_OK, or the exit code of an error that it has reported. `args` is used until the
 * close. */
int bench_puts_open(struct bench_puts *puts, struct ca *ca, const struct args *args);
void bench_puts_close(struct bench_puts *puts);

/* Begins the next put. Not CA_OK: not now. */
enum ca_code bench_puts_begin(struct bench_puts *puts, struct ca *ca, void *token);

#endif
