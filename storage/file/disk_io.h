/* disk_io.h - file writes that bypass SQLite, and the classification of disk errors.
 *
 * An exhausted quota is treated as a full disk. statvfs does not report quotas, so the remaining
 * quota is known only from failed writes. */
#ifndef STORAGE_FILE_DISK_IO_H
#define STORAGE_FILE_DISK_IO_H

#include "common/bytes.h"
#include "common/err.h"

/* Maps an errno to ERR_NOSPACE if the disk is full or the quota is used up, and to ERR_IO
 * otherwise. */
MUST_USE enum err disk_io_error(int cause);

/* Like disk_io_error(), but also logs `event` with the path and the cause. */
MUST_USE enum err disk_io_refused(int cause, const char *event, const char *path);

/* Writes all of `data` at offset `at`. Returns 0 or an errno. A short write is continued, because
 * only the next write reports the cause. */
MUST_USE int disk_io_write(int fd, struct span data, uint64_t at);

/* Get and set the remaining quota, as far as this process knows it. UINT64_MAX means that no quota
 * has been hit. Both functions are thread-safe. */
uint64_t disk_io_quota_left(void);
void disk_io_set_quota_left(uint64_t bytes);

#endif
