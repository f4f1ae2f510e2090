/* version_manifest.h - records the files of a version of the synced directory as `sync` wrote them,
 * and detects later edits by users or other programs.
 *
 * The manifest of the version V is the file V.files. It is not synced to disk, and an incomplete
 * manifest counts as missing. */
#ifndef DELIVERY_SYNC_VERSION_MANIFEST_H
#define DELIVERY_SYNC_VERSION_MANIFEST_H

#include "delivery/source/manifest_reader.h"
#include "delivery/source/source_options.h"
#include "delivery/sync/edits.h"
#include "delivery/sync/touched_names.h"

/* Writes the manifest of the tree `version`. Files shared with the version `earlier` are not read
 * again; `earlier` may equal `version` or be an empty string. `touched` may be NULL. On failure,
 * returns false with errno set. */
bool version_manifest_write(const char *version, const char *earlier,
                            const struct touched_names *touched);

/* Compares the tree with its manifest, and reads a file only if its inode or timestamps have
 * changed. If `logs` is set, prints a "discarding an edit" message on stderr for each edit. Returns
 * false, with no edits, if the manifest or the tree is missing. */
bool version_manifest_compare(const char *version, const struct source_list *ignored, bool logs,
                              struct edits *edits);

/* Returns true if `tree` has the names, modes, owners and contents that `version` was written with.
 */
bool version_manifest_describes(const char *version, const char *tree);

#endif
