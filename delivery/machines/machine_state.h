/* machine_state.h - PURE: decides the state of a machine from its last report, and from the
 * heartbeats that the cluster members have received from it. All output that shows a machine's
 * state uses this file; docs/machines.md has a table of the states. */
#ifndef DELIVERY_MACHINES_MACHINE_STATE_H
#define DELIVERY_MACHINES_MACHINE_STATE_H

#include "delivery/rollout/presence_map.h"
#include "delivery/rollout/rollout.h"

/* If several states apply to a machine, the one listed first wins. */
enum machine_state {
    MACHINE_SILENT,
    MACHINE_FAILED,
    MACHINE_UNHEALTHY,
    MACHINE_EDITED,
    MACHINE_UNKNOWN,
    MACHINE_TRYING,
    MACHINE_BEHIND,
    MACHINE_OK,
    MACHINE_STATES
};

enum {
    /* Twice the interval at which a running watcher reports. */
    MACHINE_REPORT_SILENT_MS = 2 * 3600 * 1000,
    /* A machine that runs a one-shot sync counts as silent only after this long, because cron may
     * run the sync just once a week. */
    MACHINE_ONCE_SILENT_MS = 8 * 24 * 3600 * 1000,
};

struct machine_facts {
    const struct ca_consumer_info *report;
    enum rollout_state rollout; /* the machine's state relative to the newest change */
    struct presence_contact contact;
    /* The first cluster member that did not answer, or NULL if all answered. */
    const struct presence_gap *gap;
    bool is_cluster_starting; /* every member that answered has only just started */
    uint64_t now_ns;          /* log time */
};

/* Returns true if the consumer is a machine, which means that it watches a prefix other than the
 * key of a release plan. */
bool machine_is_one(const struct ca_consumer_info *report);

enum machine_state machine_state_of(const struct machine_facts *facts);

/* Returns the time since the machine's last request or report. */
uint64_t machine_seen_ms(const struct machine_facts *facts);

/* Returns true if the machine has been silent for so long that a rollout may ignore it. Used when
 * `within_s`, the value of `--seen-within`, is less than two hours. `written_ns` is the log time of
 * the change being rolled out. A machine that sends heartbeats counts as gone only if it was
 * already silent at that time, because the change itself may have disconnected it. */
bool machine_is_gone(const struct machine_facts *facts, uint64_t within_s, uint64_t written_ns);

/* Appends the reason for the machine's state, which may be empty. Parts of this text are supplied
 * by the machine. */
void machine_state_explain(const struct machine_facts *facts, struct bytes *detail);

/* Returns true for silent, failed, unhealthy and edited. */
bool machine_state_is_fault(enum machine_state state);

/* Returns the state's name as used in JSON, such as "silent". */
const char *machine_state_name(enum machine_state state);

/* Parses comma-separated state names, ignoring case, into a set with the bit 1 << state for each.
 * Returns false if a name is unknown. */
bool machine_state_parse_set(struct span text, uint32_t *states);

#endif
