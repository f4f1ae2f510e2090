/* put_headers.h - the headers of --header, NAME=VALUE each, and those of --message,
 * --mark-private and --mark-public. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_HEADERS_H
#define CMD_CHANGEAGENT_DATA_PUT_HEADERS_H

#include "cmd/changeagent/args.h"

struct put_headers {
    char *texts[ARGS_LIST_MAX]; /* copies, split at '=' */
    const char *pairs[2 * (ARGS_LIST_MAX + 3)];
};

/* Checks the value of --message, which may be NULL. Returns false after reporting an error. */
bool put_headers_check_message(const struct args *args, const char *message);

/* Fills zeroed headers, to which `change` then points. Returns EXIT_OK, or the exit code of an
 * error that is reported. Close them in any case. */
int put_headers_read(const struct args *args, struct put_headers *headers,
                     struct ca_change *change);

/* Adds one more header after put_headers_read, unless the user has given it. It is borrowed. */
void put_headers_add(struct put_headers *headers, struct ca_change *change, const char *name,
                     const char *value);
void put_headers_close(struct put_headers *headers);

#endif
