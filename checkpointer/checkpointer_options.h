/* checkpointer_options.h - the settings of the checkpointer, and their validation.
 *
 * They are described in docs/checkpointer.md. */
#ifndef CHECKPOINTER_CHECKPOINTER_OPTIONS_H
#define CHECKPOINTER_CHECKPOINTER_OPTIONS_H

#include "client/config/client_config.h"
#include "protocol/tables/checkpoint_record.h"

struct checkpointer_options {
    struct client_config client;
    struct option_list scopes;
    const char *store, *url, *work, *name, *s3_region;
    uint64_t every_s, takeover_s, hold_s;
    /* Values derived from the settings above: */
    char store_place[4096]; /* `store` without trailing slashes */
    char store_url[CHECKPOINT_URL_MAX + 1];
    char maker[CHECKPOINT_NAME_MAX + 1];
};

extern const struct option checkpointer_option_table[];

/* Performs the checks that the option table cannot express, and fills in the derived values.
 * Returns ERR_CONFIG after printing the setting's name, its value and advice to stderr. */
MUST_USE enum err checkpointer_options_check(struct checkpointer_options *options);

#endif
