/* table_names.h - SQL functions that tell to which table of `sync --tables` a key belongs.
 *
 * pattern_of(key, tags, patterns)  The first of the comma-separated patterns that matches the key.
 *     Otherwise, the key with a star for each part after its directory, which is the one that its
 *     first tag names, or the first below the prefix, or its own. NULL for a marker
 *     (prefix_marker.h).
 * table_name(pattern)  Its last word, with an underscore if that name is reserved. Empty if is_name
 *     rejects it.
 * is_name(text)  True for at most TABLE_NAME_BYTES_MAX bytes of UTF-8 without control
 *     characters. */
#ifndef DELIVERY_SYNC_TABLE_NAMES_H
#define DELIVERY_SYNC_TABLE_NAMES_H

#include "delivery/sync/sqlite_file.h"

enum { TABLE_NAME_BYTES_MAX = 255 };

/* Returns false if one of the patterns is a template, or can match no key that has the prefix. */
bool table_names_can_match(const char *list, const char *prefix);

/* Adds the functions to the connection. `prefix` is borrowed until the database is closed. */
MUST_USE enum err table_names_register(struct sqlite_file *database, const char *prefix);

#endif
