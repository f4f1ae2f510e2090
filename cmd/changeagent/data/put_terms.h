/* put_terms.h - the options ("terms") of the `put` command: conditions, TTL, deadline and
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
    /* For each condition, the history id from its cursor, or 0 if it has no cursor. A history id
     * distinguishes the log before a restore from the log after it. */
    uint64_t prefix_histories[ARGS_LIST_MAX], expect_histories[1 + 2 * ARGS_LIST_MAX];
    char *texts[3 * ARGS_LIST_MAX]; /* copies of the flag values, truncated at the last '=' */
    uint32_t text_count;
    /* Selects the lock keys whose changes make a prefix condition fail; changes to other lock keys
     * are ignored (see prefix_check.h). If NULL, every change under the prefix is a conflict. */
    const struct prefix_needs *needs;
};

/* Reads --deadline and --ack. Returns EXIT_OK, or the exit code of an error that it has reported.
 */
int put_terms_read_reply(const struct args *args, struct ca_put_options *options);

/* Reads --ttl, if it is given. Returns EXIT_OK, or the exit code of an error that it has reported.
 */
int put_terms_read_ttl(const struct args *args, uint64_t *ttl_s);

/* Reads all options of the put from the flags. Returns EXIT_OK, or the exit code of an error that
 * it has reported. The caller closes the terms in either case. */
int put_terms_read(const struct args *args, struct put_terms *terms);
void put_terms_close(struct put_terms *terms);

/* Begins a pipelined put with these options, as ca_put_begin does. */
enum ca_code put_terms_begin(const struct put_terms *terms, struct ca *ca,
                             const struct ca_change *changes, size_t count, void *token);

/* After CA_CONFLICT, reports on stderr which condition failed, and why. */
void put_terms_explain(const struct put_terms *terms, const struct ca_error *error);

/* Writes one put with these options. A key that is marked as private stays private, unless the
 * change says otherwise. `name` is the write id, or NULL. A prefix condition can fail even though
 * the prefix is unchanged (see prefix_check.h). In that case, if `name` is NULL, the put is retried
 * with a newer change id in the condition. Returns EXIT_OK, or the exit code of an error that it
 * has reported. */
int put_terms_write(struct put_terms *terms, struct ca *ca, const struct ca_write *name,
                    const struct ca_change *changes, size_t count, struct ca_result *result);

#endif
