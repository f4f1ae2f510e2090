/* wait_log.h - tells the log of the program for which nodes it waits, and why: one line when that
 * has lasted a while, one when it is over. */
#ifndef CLIENT_C_HANDLE_WAIT_LOG_H
#define CLIENT_C_HANDLE_WAIT_LOG_H

#include "client/changeagent.h"
#include "common/err.h"

struct client_request;

struct wait_log {
    uint64_t since_ms; /* since when nothing succeeds; 0: it does */
    bool logged;
    bool has_news;      /* an endpoint has turned out to belong to another cluster */
    bool has_timed_out; /* the last request; so having none is no progress */
    bool is_stuck;      /* since the last tick, a request was, */
    enum err error;     /* because of this */
    char detail[256];   /* what its node has said, or empty */
};

/* A request is not done yet. */
void wait_log_note(struct ca *ca, const struct client_request *request);

/* After these notes: logs what is due. */
void wait_log_tick(struct ca *ca, uint64_t now_ms);

/* A request got its reply. */
void wait_log_end(struct ca *ca);

#endif
