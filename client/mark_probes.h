/* mark_probes.h - finds out whether keys are private, with many requests in flight together. It is
 * not part of the library's interface. */
#ifndef CLIENT_MARK_PROBES_H
#define CLIENT_MARK_PROBES_H

#include "client/changeagent.h"

/* What the probes of one put share. Set the first two members, and zero the rest. */
struct mark_probes {
    bool is_linearizable;
    uint64_t end_ms;            /* of clock_now_ms; 0: the timeout of the handle applies */
    uint32_t pending;           /* polling the handle brings it to 0 */
    struct ca_error error;      /* if the cluster could not be reached */
    struct mark_probe *waiting; /* for one of the pending requests to end */
};

/* Set the first two members, and zero the rest. */
struct mark_probe {
    struct mark_probes *group;
    struct ca_bytes key;
    bool is_known;   /* false: the node could not or would not tell */
    bool is_private; /* the last value is, even if the key was deleted afterwards */
    bool has_change;
    uint64_t id; /* as a condition expects it: 0 if the key does not exist */
    struct mark_probe *next_waiting;
};

/* The probe and its key must stay valid until its group has no pending requests. */
void mark_probe_start(struct ca *ca, struct mark_probe *probe);

#endif
