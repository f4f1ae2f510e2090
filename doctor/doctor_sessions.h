/* doctor_sessions.h - finds and reports the Consul sessions that hold a lock and have no TTL.
 *
 * Such a session keeps its locks even after the machine that created it is lost. The keys that
 * store sessions are described in gateway/consul/layout.h. */
#ifndef DOCTOR_DOCTOR_SESSIONS_H
#define DOCTOR_DOCTOR_SESSIONS_H

#include "client/changeagent.h"
#include "doctor/doctor_findings.h"

enum { DOCTOR_SESSIONS_MAX = 32, DOCTOR_SESSION_ID_SIZE = 36 };

struct doctor_session {
    char id[DOCTOR_SESSION_ID_SIZE + 1];
    char node[256];
    char keys[224]; /* as many locked keys as fit, separated by commas */
    /* The number of locked keys, and how many of them did not fit into `keys`. */
    uint32_t key_count, not_named;
};

/* A zeroed struct is an empty list. */
struct doctor_sessions {
    struct doctor_session at[DOCTOR_SESSIONS_MAX];
    uint32_t count;
    bool has_more;
};

/* Finds the sessions that hold a lock and have no TTL, and stores them in `sessions`, which must be
 * empty. Returns the errors of ca_scan, such as E_DENIED for a client that may not read
 * sessions. */
enum ca_code doctor_sessions_read(struct doctor_sessions *sessions, struct ca *ca);

/* Adds a warning for each session. `sessions` may be NULL. */
void doctor_judge_sessions(const struct doctor_sessions *sessions,
                           struct doctor_findings *findings);

#endif
