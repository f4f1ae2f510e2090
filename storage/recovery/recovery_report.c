#include "storage/recovery/recovery_report.h"

#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/file/file_path.h"
#include "storage/file/wal_trim.h"

#include <stdio.h>

/* Frames that an earlier use of the file has left at its end do not count. */
static bool has_torn_end(const char *wal, const struct wal_scan *scan)
{
    return disk_space_of_file(wal, "") > scan->committed_bytes &&
           (scan->result == WAL_SCAN_TORN || scan->bad_frame == 0);
}

void recovery_report_damage(struct recovery_report *report, const char *reason)
{
    log_error("directory_damaged", kv_text("reason", reason));
    if (report->damage == NULL)
        report->damage = reason;
}

enum err recovery_report_scan_wal(struct recovery_report *report, const char *path,
                                  const char *reason)
{
    char wal[4096];
    struct wal_scan scan;
    snprintf(wal, sizeof wal, "%s-wal", path);
    TRY(wal_scan_file(&scan, wal));
    if (scan.result == WAL_SCAN_DAMAGED) {
        recovery_report_damage(report, reason);
        TRY(wal_trim_save(wal));
    } else if (has_torn_end(wal, &scan) && !file_path_exists(path, "-wal.damaged")) {
        (void)!wal_trim_save(wal);
        report->has_saved_torn_wal = true;
    }
    if (wal_trim(wal, &scan) != ERR_NONE)
        report->needs_checkpoint = true;
    return ERR_NONE;
}
