#include "common/restore_conflict.h"

#include "common/endpoint.h"
#include "common/log.h"

#include <stdlib.h>

static void report(const char *server, const char *what)
{
    log_error("restore_refused", kv_text("server", server), kv_text("what", what),
              kv_text("advice", "a restore would start a second history. To join the running "
                                "cluster, start this node without --restore or --restore-only; to "
                                "go back to the backup, first stop all servers"));
}

bool restore_conflict_with_history(const char *server, uint64_t history, const char *backup_history)
{
    if (history == 0 || history == strtoull(backup_history, NULL, 16))
        return false;
    report(server, "it serves a history other than that of the backup");
    return true;
}

bool restore_conflict_with_unknown(const char *server)
{
    if (!probe_is_listening(server, RESTORE_CONFLICT_CONNECT_MS))
        return false;
    report(server, "it is running, and this node cannot find out which history it serves");
    return true;
}
