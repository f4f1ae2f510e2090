/* checkpointer_options.h - the settings of the checkpointer, and what is wrong with them.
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
    /* Values that follow from others: */
    char store_place[4096]; /* without slashes at its end */
    char store_url[CHECKPOINT_URL_MAX + 1];
    char maker[CHECKPOINT_NAME_MAX + 1];
};

extern const struct option checkpointer_option_table[];

/* Checks what the table cannot, and fills the values that follow. ERR_CONFIG: stderr has the name
 * of the setting, its value, and advice. */
MUST_USE enum err checkpointer_options_check(struct checkpointer_options *options);

#endif
