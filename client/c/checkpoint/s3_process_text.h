/* s3_process_text.h - PURE: parses the command line and the output of credential_process, the
 * command in an AWS profile that prints credentials. */
#ifndef CLIENT_C_CHECKPOINT_S3_PROCESS_TEXT_H
#define CLIENT_C_CHECKPOINT_S3_PROCESS_TEXT_H

#include "client/c/checkpoint/s3_access.h"

struct s3_command {
    char *words[S3_COMMAND_MAX / 2 + 1]; /* NULL-terminated array of pointers into `text` */
    char text[S3_COMMAND_MAX + 1];
};

struct s3_process_keys {
    char key_id[S3_TOKEN_MAX + 1], secret[S3_TOKEN_MAX + 1], token[S3_TOKEN_MAX + 1];
    /* Expiry time in nanoseconds since 1970, or UINT64_MAX if the credentials do not expire. */
    uint64_t expires_ns;
};

/* Splits a line with the quoting rules of a shell, but expands nothing. Returns false if the line
 * is empty or too long, or ends inside quotes or after a backslash. */
bool s3_process_text_split(const char *line, struct s3_command *command);

/* Returns NULL and replaces `keys` if the output has usable credentials. Otherwise returns a
 * message that says what is wrong with the output. The message never quotes the output. */
const char *s3_process_text_parse(struct span output, uint64_t now_ns,
                                  struct s3_process_keys *keys);

#endif
