/* put_terms.h - the options ("terms") of the command put: conditions, TTL, deadline and
 * acknowledgment level. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_TERMS_H
#define CMD_CHANGEAGENT_DATA_PUT_TERMS_H

#include "cmd/changeagent/args.h"
#include "delivery/publish/prefix_check.h"

/* `options` and `key_options` are passed to the library, and point into the other members. A zeroed
 * struct is safe to close. */
struct put_terms {
    struct ca_put_options options;
    struct ca_key_options key_options;
    struct ca_expect_prefix prefixes[ARGS_LIST_MAX];
    struct ca_expect expect[1 + 2 * ARGS_LIST_MAX];
    /* The history that each condition's id belongs to, or 0 if the condition has no cursor. */
    uint64_t prefix_histories[ARGS_LIST_MAX], expect_histories[1 + 2 * ARGS_LIST_MAX];
    char *texts[3 * ARGS_LIST_MAX]; /* copies of the flag values, truncated at the last '=' */
    uint32_t text_count;
    /* Selects the locks whose changes conflict; if NULL, every change under a prefix conflicts. */
    const struct prefix_needs *needs;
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

/* Begins a pipelined put with these options, as ca_put_begin does. */
enum ca_code put_terms_begin(const struct put_terms *terms, struct ca *ca,
                             const struct ca_change *changes, size_t count, void *token);

/* After CA_CONFLICT, reports on stderr which condition failed, and the actual state. */
void put_terms_explain(const struct put_terms *terms, const struct ca_error *error);

/* Writes one put with these options, and keeps the private marks of its keys. `name` is the write
 * id, or NULL. If a condition fails although its prefix can be shown to be unchanged, a put without
 * `name` is retried with a newer change id in the condition. Returns EXIT_OK, or the exit code of
 * an error that it has reported. */
int put_terms_write(struct put_terms *terms, struct ca *ca, const struct ca_write *name,
                    const struct ca_change *changes, size_t count, struct ca_result *result);

#endif
