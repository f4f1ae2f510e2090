#include "delivery/sync/new_connection.h"

#include "client/program/stop_signal.h"
#include "common/clock.h"
#include "common/text.h"

#include <inttypes.h>
#include <stdio.h>

enum { POLL_MS = 50, REOPEN_MS = 1000 };

/* It is safe to close a zeroed struct. */
struct probe {
    struct ca *ca;
    struct ca_watch *watch;
    uint64_t open_ms;
    char reason[256];
};

static void probe_close(struct probe *probe)
{
    ca_close(probe->ca);
    probe->ca = NULL;
    probe->watch = NULL;
    probe->open_ms = clock_now_ms() + REOPEN_MS;
}

static void note_reason(void *owner, const char *line)
{
    struct probe *probe = owner;
    if (string_starts_with(line, "waits: "))
        span_to_string(probe->reason, sizeof probe->reason, SPAN_TEXT(line + strlen("waits: ")));
}

static void give_up_handle(struct probe *probe)
{
    note_reason(probe, "waits: the endpoints or the credentials cannot be used");
    if (probe->ca != NULL)
        snprintf(probe->reason, sizeof probe->reason, "%s: %.200s", ca_last_error(probe->ca)->name,
                 ca_last_error(probe->ca)->detail);
    probe_close(probe);
}

/* Opens a new client handle, and starts a watch on it as a way to read without blocking. The
 * watched key cannot belong to a synced file, so the reply is small. */
static void probe_open(struct probe *probe, const struct new_connection *connection)
{
    const struct ca_options options = {.log = note_reason, .log_owner = probe};
    char key[PATH_MAX];
    snprintf(key, sizeof key, "%s/connection", connection->prefix);
    if (connection->open(connection->owner, &options, &probe->ca) != CA_OK ||
        ca_watch_open(probe->ca, &(struct ca_watch_options){.prefix = key}, &probe->watch) != CA_OK)
        give_up_handle(probe);
}

static bool has_reply(struct probe *probe)
{
    const struct ca_watch_event *event;
    if (probe->watch == NULL) {
        stop_signal_wait(-1, POLL_MS);
        return false;
    }
    enum ca_code code = ca_watch_next(probe->watch, POLL_MS, &event);
    if (code != CA_OK && code != CA_AGAIN)
        give_up_handle(probe);
    return code == CA_OK;
}

enum err new_connection_check(const struct new_connection *connection, struct hook_poll poll,
                              uint64_t wait_ms, struct failure *failure)
{
    SCOPED(probe) probe = {.reason = "no node has replied"};
    for (uint64_t end_ms = clock_now_ms() + wait_ms; clock_now_ms() < end_ms;) {
        if (probe.ca == NULL && clock_now_ms() >= probe.open_ms)
            probe_open(&probe, connection);
        if (has_reply(&probe))
            return ERR_NONE;
        ca_poll(connection->in_use, 0);
        if (stop_signal_received() || !poll.call(poll.owner))
            return ERR_ABORTED;
    }
    return failure_set(failure, ERR_UNREACHABLE,
                       "cannot open a new connection to the cluster within %" PRIu64 " s: %s",
                       wait_ms / 1000, probe.reason);
}
