/* shared_files.h - replaces the hard links of a version with copies, so that an edit during a trial
 * cannot change the version to go back to. */
#ifndef DELIVERY_SYNC_SHARED_FILES_H
#define DELIVERY_SYNC_SHARED_FILES_H

#include <stdbool.h>

/* The copies keep their modes and times, and are synced to disk. Large files stay shared, and so do
 * files that exceed the disk space budget. The umask must be 0. Returns false with errno set. */
bool shared_files_separate(const char *version);

#endif
