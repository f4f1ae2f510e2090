/* secrets.h - bearer tokens for validators, from files of this node. They are not in the log. */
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
        bool failed;      /* the file could not be read the last time */
    } at[OPTION_LIST_MAX];
    uint32_t count;
};

/* Reads "NAME /path/to/file" of each line. ERR_CONFIG, ERR_DENIED: stderr got the reason. */
MUST_USE enum err secrets_read(struct secrets *secrets, const struct option_list *lines);

/* Lends the secret that a validator names; NULL: this node does not have it. */
const char *secrets_find(const struct secrets *secrets, const char name[VALIDATOR_NAME_MAX]);

/* Reads the files again. If one is unusable, that is logged once and its secret is kept. */
void secrets_reload(struct secrets *secrets);

void secrets_close(struct secrets *secrets); /* wipes them from memory */

#endif
