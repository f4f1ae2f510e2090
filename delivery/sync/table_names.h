/* table_names.h - SQL functions that tell to which table of `sync --tables` a key belongs.
 *
 * directory_of(key, tags, is_below)  The directory of the key that its first tag names. Otherwise,
 *     the first directory below the prefix, or else the key's own. If `is_below` is true, a tag
 *     counts only if its directory is below the prefix. NULL for a marker (prefix_marker.h).
 * table_name(directory)  Its last part, with an underscore if that name is reserved. Empty if
 *     is_name rejects it.
 * is_name(text)  True for at most TABLE_NAME_BYTES_MAX bytes of UTF-8 without control
 *     characters. */
#ifndef DELIVERY_SYNC_TABLE_NAMES_H
#define DELIVERY_SYNC_TABLE_NAMES_H

#include "delivery/sync/sqlite_file.h"

enum { TABLE_NAME_BYTES_MAX = 255 };

/* Adds the functions to the connection. `prefix` is borrowed until the database is closed. */
MUST_USE enum err table_names_register(struct sqlite_file *database, const char *prefix);

#endif
