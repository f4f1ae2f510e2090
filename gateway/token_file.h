/* token_file.h - reads the file of tokens, at the start and again when it has changed. */
#ifndef GATEWAY_TOKEN_FILE_H
#define GATEWAY_TOKEN_FILE_H

#include "gateway/cluster/gateway.h"

#include <sys/stat.h>

enum { TEXT_FILE_MAX = 4 << 20 };

struct token_file {
    const char *path; /* NULL: no tokens are used */
    struct stat seen;
    bool has_new; /* since the last check */
};

/* Appends a whole file and a NUL. ERR_CONFIG: it cannot be read; stderr gets `option` and reason.
 */
MUST_USE enum err token_file_read_text(const char *option, const char *path, struct bytes *text);

/* ERR_CONFIG: stderr says what is wrong. */
MUST_USE enum err token_file_open(struct token_file *file, struct gateway *gateway);

/* Reads the file again if it has changed, and ends the streams of tokens that are gone. A bad file
 * changes nothing. */
void token_file_check(struct token_file *file, struct gateway *gateway);

#endif
