#include "outbox/outbox_options.h"

#include "common/quantity.h"

#include <libpq-fe.h>
#include <stdio.h>

#define OPTION(name, field, kind, preset, min, max, sentence) \
    {"outbox", name, kind, offsetof(struct outbox_options, field), preset, min, max, sentence}

const struct option outbox_option_table[] = {
    OPTION("postgres", postgres, OPTION_TEXT, NULL, 0, 0,
           "connection string of the database, as for psql: 'host=db1 dbname=shop user=relay' or a "
           "postgresql:// URL"),
    CLIENT_OPTIONS("outbox", struct outbox_options, client),
    OPTION("poll_ms", poll_ms, OPTION_U64, "50", 10, 10000,
           "interval between checks for new rows; the relay does not pause while many rows are "
           "waiting"),
    OPTION("on_rejection", on_rejection, OPTION_TEXT, "wait", 0, 0,
           "what to do with a transaction that a validator rejects: wait, which stops all later "
           "rows, or park, which moves its rows to changeagent.rejected"),
    OPTION("compare_every", compare_every, OPTION_TEXT, "1d", 0, 0,
           "longest interval between comparisons of a published table with the log; with 0, the "
           "relay only adds the rows of a new table"),
    OPTION_END,
};

static enum err refuse(const char *option, const char *advice)
{
    fprintf(stderr, "changeagent-outbox: outbox/%s: %s\n", option, advice);
    return ERR_CONFIG;
}

/* Validates the connection string. A password is rejected, because all users of the machine can see
 * command-line arguments. */
static enum err check_postgres(const char *postgres)
{
    char *reason = NULL;
    bool has_password = false;
    if (postgres == NULL)
        return refuse("postgres", "is missing; write --postgres 'dbname=shop'");
    if (strchr(postgres, '=') == NULL && strstr(postgres, "://") == NULL)
        return ERR_NONE; /* a plain database name needs no checks */
    PQconninfoOption *options = PQconninfoParse(postgres, &reason);
    if (options == NULL) {
        fprintf(stderr, "changeagent-outbox: outbox/postgres: %.200s",
                reason != NULL ? reason : "out of memory\n");
        PQfreemem(reason);
        return ERR_CONFIG;
    }
    for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
        has_password = has_password || (strcmp(option->keyword, "password") == 0 &&
                                        option->val != NULL && *option->val != '\0');
    PQconninfoFree(options);
    return has_password ? refuse("postgres", "contains a password, which others could see; write "
                                             "it to ~/.pgpass, or set PGPASSWORD")
                        : ERR_NONE;
}

static enum err check_client(struct client_config *client)
{
    char errmsg[ERRMSG_MAX];
    if (client_config_check(client, errmsg) == ERR_NONE)
        return ERR_NONE;
    fprintf(stderr, "changeagent-outbox: outbox/%s\n", errmsg);
    return ERR_CONFIG;
}

enum err outbox_options_check(struct outbox_options *options)
{
    TRY(check_postgres(options->postgres));
    options->parks = strcmp(options->on_rejection, "park") == 0;
    if (!options->parks && strcmp(options->on_rejection, "wait") != 0)
        return refuse("on_rejection", "must be wait or park");
    if (!quantity_parse(SPAN_TEXT(options->compare_every), UNIT_S, &options->compare_every_s))
        return refuse("compare_every", "must be a duration such as 6h, or 0 to turn it off");
    return check_client(&options->client);
}
