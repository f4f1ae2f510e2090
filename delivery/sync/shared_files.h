/* shared_files.h - replaces the hard links in a new version of a synced directory with copies.
 * Otherwise, editing a file during a trial would also change the previous version, which a revert
 * restores. */
#ifndef DELIVERY_SYNC_SHARED_FILES_H
#define DELIVERY_SYNC_SHARED_FILES_H

#include <stdbool.h>

/* The copies keep their modes and times, and are synced to disk. Large files stay shared, and so do
 * files that exceed the disk space budget. The umask must be 0. Returns false with errno set. */
bool shared_files_separate(const char *version);

#endif
