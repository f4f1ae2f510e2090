/* new_token.h - the command changeagent-gateway --new-token. */
#ifndef GATEWAY_NEW_TOKEN_H
#define GATEWAY_NEW_TOKEN_H

#define NEW_TOKEN_USAGE                                                                           \
    "  changeagent-gateway --new-token NAME [--tokens FILE] [--read TERM]… [--write TERM]…\n"     \
    "      [--read-keys PREFIX]… [--write-keys PREFIX]… [--report-as CONSUMER]…\n"                \
    "      [--monitor] [--history] [--limit NAME=N]…\n"                                           \
    "      [--jwks FILE|URL [--jwks-ca FILE] --claim iss=ISSUER --claim aud=AUDIENCE\n"           \
    "       [--claim NAME=VALUE]…]\n"                                                             \
    "With --tokens, it replaces the line of that name in the file, and prints only the secret.\n" \
    "With --jwks, the line is for signed tokens, and {NAME} stands for a claim.\n"                \
    "With a {NAME} and no --jwks, the secret is a key with which you sign them by HS256.\n"       \
    "Tokens with a {NAME} read only current values, unless you give --history.\n"                 \
    "A TERM is a tag, 'PATH/*' for all tags below, or '*' for everything.\n"                      \
    "A PREFIX is plain text, such as flags/, and covers all keys that begin with it.\n"           \
    "A token with --monitor can read metrics and the state of machines, but no values."

/* Returns the exit code. */
int new_token_main(int argc, char **argv);

#endif
