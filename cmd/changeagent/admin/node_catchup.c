/* node_catchup.c - the verb node catchup. Its figures are counters in the status of the node. */
#include "cmd/changeagent/admin/node_catchup.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/progress.h"
#include "common/text.h"
#include "doctor/status_counter.h"

enum { POLL_MS = 200 };

/* A node that lacks much receives a snapshot first, then entries. */
static void show_progress(struct progress *progress, const struct ca_status *status)
{
    uint64_t size = status_counter(status, "consensus", "incoming_size");
    if (size > 0)
        progress_show(progress, status_counter(status, "consensus", "incoming_taken"), size,
                      "bytes of the snapshot");
    else
        progress_show(progress, status->applied_index, status->commit_index, "entries");
}

/* It has applied everything that the leader has committed, and no snapshot is being received. */
static bool is_caught_up(const struct ca_status *status)
{
    return status->ready && status->leader[0] != 0 &&
           status_counter(status, "consensus", "incoming_size") == 0 &&
           status->applied_index >= status_counter(status, "consensus", "leader_commit");
}

int node_catchup(struct ca *ca, const struct args *args, int slot)
{
    uint64_t until_ms = args->block_ms > 0 ? clock_now_ms() + args->block_ms : UINT64_MAX;
    struct progress progress = {0};
    struct ca_status status;
    bool ready = false, timed_out = false;
    while (!ready && !timed_out) {
        if (ca_status(ca, slot, &status) == CA_OK) {
            ready = is_caught_up(&status);
            show_progress(&progress, &status);
        }
        timed_out = clock_now_ms() >= until_ms;
        if (!ready && timed_out)
            print_stderr("not caught up yet%s%s%s", status.waits_for[0] != 0 ? ": it waits " : "",
                         wait_preposition(status.waits_for, "for "), status.waits_for);
        else if (!ready)
            ca_poll(ca, POLL_MS);
        ca_status_close(&status);
    }
    progress_wipe(&progress);
    return ready ? EXIT_OK : EXIT_REFUSED;
}
