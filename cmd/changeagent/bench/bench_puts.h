/* bench_puts.h - generates the content and the options of the puts that the `bench` command
 * sends. */
#ifndef CMD_CHANGEAGENT_BENCH_BENCH_PUTS_H
#define CMD_CHANGEAGENT_BENCH_BENCH_PUTS_H

#include "cmd/changeagent/args.h"

enum { BENCH_PUTS_TAGS = 2 }; /* tags per change, unless --tags is given */

struct bench_body {
    void *data;
    size_t size;
};

/* A zeroed struct is safe to close. */
struct bench_puts {
    const struct args *args;
    struct ca_put_options options;
    /* True if the puts need no keys or special options. Their bodies are then encoded before the
     * measurement, and sent round-robin. */
    bool is_plain;
    struct bench_body *bodies; /* used only if `is_plain` */
    uint32_t body_count;
    uint64_t next; /* number of the next put */
    char run[24];  /* the key prefix for --if-absent, unique to this run */
    char names[ARGS_LIST_MAX][32], key[64];
    const char *tags[ARGS_LIST_MAX];
    char *data;
};

/* Returns false if --size and --distinct-tags would need too much memory. */
bool bench_puts_fit(const struct args *args);

/* Prepares the puts from the flags. Returns EXIT_OK, or the exit code of an error that it has
 * reported. `args` is borrowed until bench_puts_close. */
int bench_puts_open(struct bench_puts *puts, struct ca *ca, const struct args *args);
void bench_puts_close(struct bench_puts *puts);

/* Begins the next put. Any result other than CA_OK means that it was not begun; the next call tries
 * the same put again. */
enum ca_code bench_puts_begin(struct bench_puts *puts, struct ca *ca, void *token);

#endif
