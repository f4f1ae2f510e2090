/* open_credentials.c - opens a handle with a file of credentials. */
#include "client/c/client.h"

#include <stdlib.h>

static enum ca_code refuse(const struct ca_options *options, const char *why)
{
    if (options->log != NULL)
        options->log(options->log_owner, why);
    return CA_USAGE;
}

enum ca_code ca_open_credentials(const char *const *endpoints, size_t count, const char *path,
                                 const struct ca_options *options, struct ca **handle)
{
    struct ca_options all = options != NULL ? *options : (struct ca_options){0};
    struct credentials_renewal *renewal = calloc(1, sizeof *renewal);
    char wrong[CREDENTIALS_WRONG_MAX], texts[3][KEY_TEXT_SIZE];
    *handle = NULL;
    if (renewal == NULL)
        return CA_NOMEM;
    struct credentials *from = &renewal->credentials;
    enum ca_code code = CA_OK;
    if (path == NULL || strlen(path) >= sizeof renewal->path)
        code = refuse(&all, "credentials: a path has at most 4095 bytes");
    else if (credentials_read(from, path, wrong) != ERR_NONE)
        code = refuse(&all, wrong);
    else if (!from->has_secret)
        code = refuse(&all, "credentials: the secret key is not in this file; use a key file");
    if (code == CA_OK) {
        memcpy(renewal->path, path, strlen(path) + 1);
        keys_print(from->server_keys[0], texts[0]);
        keys_print(from->public_key, texts[1]);
        keys_print(from->secret_key, texts[2]);
        all.server_key = texts[0];
        all.public_key = texts[1];
        all.secret_key = texts[2];
        code = ca_open(endpoints, count, &all, handle);
        explicit_bzero(texts, sizeof texts);
    }
    if (code == CA_OK)
        (*handle)->renewal = renewal;
    else
        free(renewal);
    return code;
}
