#include "outbox/node_setup.h"

#include "client/operate.h"
#include "client/private.h"
#include "common/log.h"
#include "common/text.h"
#include "common/version.h"
#include "outbox/outbox_schema.h"
#include "outbox/statements.h"

/* The lock lasts until the script commits, so it also works behind a pool. */
static const char lock[] =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL client_min_messages = error; "
    "SELECT pg_catalog.pg_advisory_xact_lock(" LOCK_CLASS ", 4)";
static const char find_current[] =
    "SELECT FROM pg_catalog.pg_description WHERE objsubid = 0 "
    "AND classoid = 'pg_catalog.pg_class'::pg_catalog.regclass "
    "AND objoid = pg_catalog.to_regclass('changeagent.relay') AND pg_catalog.string_to_array("
    "pg_catalog.substring(description, '^changeagent ([0-9]+(?:[.][0-9]+)*)'), '.')::int[] >= "
    "pg_catalog.string_to_array(pg_catalog.substring($1, '^[0-9]+(?:[.][0-9]+)*'), '.')::int[]";

static enum err install(struct database *database)
{
    TRY(database_run_script(database, lock));
    TRY(database_run(database, find_current, 1, (const char *const[]){version_text}));
    if (PQntuples(database->result) > 0)
        return database_run_script(database, "COMMIT");
    TRY(database_run_script(database, outbox_schema()));
    log_info("schema_installed", kv_text("version", version_text));
    return database_run_script(database, "RESET client_min_messages");
}

enum err node_setup_schema(struct database *database, const char *postgres)
{
    TRY(database_open_bare(database, postgres));
    enum err err = install(database);
    database_close(database);
    return database->was_denied ? ERR_NONE : err;
}

bool node_setup_retention(struct ca *ca)
{
    const struct ca_setting week = {"retention.min_age_s", 7ull * 86400};
    struct ca_settings settings;
    struct ca_head head;
    if (ca_head(ca, &head) != CA_OK || ca_settings(ca, &settings) != CA_OK)
        return !error_is_temporary(ca_last_error(ca));
    bool is_wanted = head.id == 0;
    for (const struct ca_setting *one = settings.at; one < settings.at + settings.count; one++)
        is_wanted &= one->value == 0 || !(string_starts_with(one->name, "retention.min_") ||
                                          strcmp(one->name, "retention.max_bytes") == 0);
    return !is_wanted || ca_settings_set(ca, &week, 1, NULL) == CA_OK ||
           !error_is_temporary(ca_last_error(ca));
}
