/* secrets.h - reads the bearer tokens for validators from files on this node. The tokens are never
 * stored in the replicated log. */
#ifndef VALIDATOR_SECRETS_H
#define VALIDATOR_SECRETS_H

#include "common/options.h"
#include "protocol/tables/validators.h"

enum { SECRET_BYTES_MAX = 1000 };

struct secrets {
    struct {
        char name[VALIDATOR_NAME_MAX];
        char value[SECRET_BYTES_MAX + 1];
        const char *path; /* borrowed from the options */
        bool failed;      /* the last attempt to read the file failed */
    } at[OPTION_LIST_MAX];
    uint32_t count;
};

/* Reads the secret for each option value of the form "NAME /path/to/file". On failure, prints the
 * reason to stderr and returns ERR_CONFIG or ERR_DENIED. */
MUST_USE enum err secrets_read(struct secrets *secrets, const struct option_list *lines);

/* Returns the secret with this name, borrowed from `secrets`, or NULL if this node does not have
 * it. */
const char *secrets_find(const struct secrets *secrets, const char name[VALIDATOR_NAME_MAX]);

/* Reads the files again. If a file is unusable, logs one warning and keeps the previous secret. */
void secrets_reload(struct secrets *secrets);

void secrets_close(struct secrets *secrets); /* wipes the secrets from memory */

#endif
