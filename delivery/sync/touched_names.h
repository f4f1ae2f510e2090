/* touched_names.h - lists the files and directories that were written or compared while a new
 * version of a synced directory was built.
 *
 * Every other entry is a hard link to an unchanged file of the version `base`, so the later steps
 * of an update need not look at it again. */
#ifndef DELIVERY_SYNC_TOUCHED_NAMES_H
#define DELIVERY_SYNC_TOUCHED_NAMES_H

#include "common/string_table.h"

/* A zeroed list is closed. While the list is closed, every entry counts as touched. */
struct touched_names {
    const char *base;          /* path of the version that the new one is built from; borrowed */
    struct string_table names; /* paths relative to the version's root, which is listed as "." */
    uint64_t opened_ns;
};

void touched_names_open(struct touched_names *touched, const char *base);
void touched_names_close(struct touched_names *touched);

/* Adds a name. To limit memory use, the list is closed when it grows too large. */
void touched_names_add(struct touched_names *touched, const char *name);
bool touched_names_has(const struct touched_names *touched, const char *name);

/* Returns true if the list is open and was opened for the version `base`, so that it names every
 * entry that may differ from `base`. Returns false if `touched` is NULL. */
bool touched_names_cover(const struct touched_names *touched, const char *base);

/* Returns true if a file of `base` may have been replaced since the list was opened. Checking the
 * listed directories is enough, because replacing a file modifies its directory, and the list
 * contains every directory. */
bool touched_names_has_base_changed(const struct touched_names *touched);

#endif
