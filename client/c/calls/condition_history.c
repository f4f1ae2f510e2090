#include "client/condition_history.h"

#include "client/c/handle/client.h"
#include "client/operate.h"
#include "common/clock.h"
#include "protocol/log/conditions.h"

enum { RECHECK_MS = 10000 };

static void read_feature_level(struct ca *ca)
{
    struct ca_settings settings;
    ca->feature_level_due_ms = clock_now_ms() + RECHECK_MS;
    if (ca_settings(ca, &settings) != CA_OK)
        return;
    for (uint32_t i = 0; i < settings.count; i++)
        if (strcmp(settings.at[i].name, "cluster.feature_level") == 0)
            ca->feature_level = settings.at[i].value;
}

uint64_t condition_history_of_read(const struct ca *ca)
{
    return ca->reply_history;
}

/* The cluster's feature level is cached. Only a restore from a backup can lower it, and a restore
 * changes the history id. So once the level is high enough, it is read again only when `history`
 * changes. */
uint64_t condition_history_if_supported(struct ca *ca, uint64_t history)
{
    bool is_due =
        ca->feature_level < CONDITIONS_LEVEL_CURSORS && clock_now_ms() >= ca->feature_level_due_ms;
    if (history != 0 && (is_due || history != ca->feature_level_history)) {
        ca->feature_level = 0;
        ca->feature_level_history = history;
        read_feature_level(ca);
    }
    return ca->feature_level >= CONDITIONS_LEVEL_CURSORS ? history : 0;
}
