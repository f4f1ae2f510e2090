/* load_warning.h - warns if the retention settings of a cluster will remove changes that are loaded
 * from a dump.
 *
 * Retention measures the age of a loaded change from the time of loading, not from its original
 * timestamp. Old changes are therefore kept for retention.min_age_s after the load, and are then
 * all removed together. */
#ifndef CMD_CHANGEAGENT_DUMP_LOAD_WARNING_H
#define CMD_CHANGEAGENT_DUMP_LOAD_WARNING_H

#include "client/operate.h"

/* What is about to be loaded. */
struct load_extent {
    uint64_t first_id, first_ts; /* the id and the time of the oldest change */
    /* An upper bound on the number of changes; UINT64_MAX if unknown. */
    uint64_t change_count_max;
    uint64_t bytes; /* the total size of the files; 0 if unknown */
};

enum { LOAD_WARNING_MAX = 640 };

/* Writes a warning that names the retention settings and explains how to keep all changes. Returns
 * false if no warning is needed, because the settings keep all changes, or none is older than
 * retention.min_age_s yet. */
bool load_warning(const struct ca_settings *settings, const struct load_extent *extent,
                  uint64_t now_ns, char text[LOAD_WARNING_MAX]);

#endif
