/* recovery_report.h - what recovery has found so far; for recovery.c and recovery_log.c only. */
#ifndef STORAGE_RECOVERY_RECOVERY_REPORT_H
#define STORAGE_RECOVERY_RECOVERY_REPORT_H

#include "storage/recovery/recovery.h"

struct recovery_report {
    struct recovery *recovery;
    bool has_ballot, has_copy; /* of the incarnation (high_water.h) */
    uint64_t incarnation_copy;
    const char *damage;    /* the first reason, for people; NULL: none */
    uint32_t kept_files;   /* the others are set aside for salvage */
    bool needs_checkpoint; /* a WAL could not be made durable where it is */
    /* The end of a WAL looked like an interrupted commit. Its copy is needed only if later checks
     * find that entries are missing. */
    bool has_saved_torn_wal;
};

/* Marks the directory as damaged. Logs each reason and keeps the first one. */
void recovery_report_damage(struct recovery_report *report, const char *reason);

/* Checks the -wal of `path` before SQLite opens it, and makes it durable. If it is damaged, reports
 * that with this reason, and keeps a copy. ERR_IO, ERR_NOSPACE. */
MUST_USE enum err recovery_report_scan_wal(struct recovery_report *report, const char *path,
                                           const char *reason);

#endif
