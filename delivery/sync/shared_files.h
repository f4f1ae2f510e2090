/* shared_files.h - replaces the hard links in a new version of a synced directory with copies.
 * Otherwise, editing a file while the new version is on trial (trial.h) would also change the
 * previous version, and reverting to the previous version would not undo the edit. */
#ifndef DELIVERY_SYNC_SHARED_FILES_H
#define DELIVERY_SYNC_SHARED_FILES_H

#include <stdbool.h>

/* Replaces the hard-linked files under the directory `version` with copies. The copies keep their
 * modes and times, and are synced to disk. Files over 1 MiB stay hard-linked, and so do files whose
 * copies would exceed a limit on the total disk space. The umask must be 0. On failure, returns
 * false with errno set. */
bool shared_files_separate(const char *version);

#endif
