/* put_headers.h - builds the headers of a change from --header NAME=VALUE, --message,
 * --mark-private and --mark-public. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_HEADERS_H
#define CMD_CHANGEAGENT_DATA_PUT_HEADERS_H

#include "cmd/changeagent/args.h"

struct put_headers {
    char *texts[ARGS_LIST_MAX]; /* copies of the --header values, split at '=' */
    const char *pairs[2 * (ARGS_LIST_MAX + 3)];
};

/* Checks the value of --message, which may be NULL. Returns false after reporting an error. */
bool put_headers_check_message(const struct args *args, const char *message);

/* Fills the zeroed `headers` from the flags, and points `change` at them. Returns EXIT_OK, or an
 * exit code after reporting an error. The caller must close `headers` in either case. */
int put_headers_read(const struct args *args, struct put_headers *headers,
                     struct ca_change *change);

/* Adds one more header after put_headers_read, unless the user has given a header with that name.
 * `name` and `value` are borrowed. */
void put_headers_add(struct put_headers *headers, struct ca_change *change, const char *name,
                     const char *value);
void put_headers_close(struct put_headers *headers);

#endif
