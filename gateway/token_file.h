/* token_file.h - reads the file of tokens, at the start and again when it has changed. */
#ifndef GATEWAY_TOKEN_FILE_H
#define GATEWAY_TOKEN_FILE_H

#include "gateway/cluster/gateway.h"
#include "gateway/key_sets.h"

#include <sys/stat.h>

enum { TEXT_FILE_MAX = 4 << 20, TOKEN_FILE_MAX = 64 << 20 };

struct token_file {
    const char *path; /* NULL if the gateway does not use tokens */
    struct stat seen;
    bool has_new; /* the previous token_file_check loaded new tokens, or keys changed */
    struct key_sets key_sets;
};

/* Appends the contents of a file and a NUL to `text`. If the file cannot be read, prints `option`
 * and the reason to stderr, and returns ERR_CONFIG. */
MUST_USE enum err token_file_read_text(const char *option, const char *path, struct bytes *text);

/* Loads the tokens, if a file is configured. On failure, prints the reason to stderr and returns
 * ERR_CONFIG. */
MUST_USE enum err token_file_open(struct token_file *file, struct gateway *gateway);

/* Reads the file again if it has changed, and ends the streams of tokens that were removed. Invalid
 * lines are skipped. While the file cannot be read, no token is accepted. */
void token_file_check(struct token_file *file, struct gateway *gateway);

/* Keeps the keys of signed tokens current, and ends the streams of keys that were withdrawn. Call
 * this several times a second. */
void token_file_update_keys(struct token_file *file, struct gateway *gateway);

/* Creates an empty file for this user, unless it exists. On failure, sets errno. */
bool token_file_create(const char *path);

#endif
