/* put_terms.h - on which terms the verb put writes: conditions, TTL, deadline, and what the reply
 * waits for. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_TERMS_H
#define CMD_CHANGEAGENT_DATA_PUT_TERMS_H

#include "cmd/changeagent/args.h"
#include "delivery/publish/prefix_check.h"

/* Both options are for the library, and point to the rest. Zeroed is closed. */
struct put_terms {
    struct ca_put_options options;
    struct ca_key_options key_options;
    struct ca_expect_prefix prefixes[ARGS_LIST_MAX];
    struct ca_expect expect[1 + 2 * ARGS_LIST_MAX];
    /* The histories of their ids; 0: a condition was given no cursor. */
    uint64_t prefix_histories[ARGS_LIST_MAX], expect_histories[1 + 2 * ARGS_LIST_MAX];
    char *texts[3 * ARGS_LIST_MAX]; /* copies of what the flags say, split at '=' */
    uint32_t text_count;
    const struct prefix_needs *needs; /* NULL: every change under a prefix is a conflict */
};

/* Reads --deadline and --ack. Returns EXIT_OK, or the exit code of an error that it has reported.
 */
int put_terms_read_reply(const struct args *args, struct ca_put_options *options);

/* Reads --ttl, if it is given. Returns EXIT_OK, or the exit code of an error that it has reported.
 */
int put_terms_read_ttl(const struct args *args, uint64_t *ttl_s);

/* Reads all terms. Returns EXIT_OK, or the exit code of an error that it has reported. The caller
 * closes the terms in either case. */
int put_terms_read(const struct args *args, struct put_terms *terms);
void put_terms_close(struct put_terms *terms);

/* Begins a pipelined put on these terms, as ca_put_begin does. */
enum ca_code put_terms_begin(const struct put_terms *terms, struct ca *ca,
                             const struct ca_change *changes, size_t count, void *token);

/* After CA_CONFLICT: reports on stderr which condition does not hold, and what is so instead. */
void put_terms_explain(const struct put_terms *terms, const struct ca_error *error);

/* Writes one put on these terms, and keeps the private marks of its keys; `name` may be NULL. If a
 * condition fails although its prefix can be shown to be unchanged, a put without a name is
 * repeated with a newer id. Returns EXIT_OK, or the exit code of an error that it has reported. */
int put_terms_write(struct put_terms *terms, struct ca *ca, const struct ca_write *name,
                    const struct ca_change *changes, size_t count, struct ca_result *result);

#endif
