/* wait_log.h - logs which nodes the handle is waiting for, and why. One line is logged when the
 * wait has lasted a while, and another when it ends. */
#ifndef CLIENT_C_HANDLE_WAIT_LOG_H
#define CLIENT_C_HANDLE_WAIT_LOG_H

#include "client/changeagent.h"
#include "common/err.h"

struct client_request;

struct wait_log {
    uint64_t since_ms; /* when the wait began; 0 if the handle is not waiting */
    bool logged;
    /* An endpoint was found to belong to another cluster, so the wait must be logged again. */
    bool has_news;
    /* True if the last request timed out. If the wait was already logged, it is not reported as
     * over, even though no request is pending. */
    bool has_timed_out;
    bool is_stuck;    /* a request was found stuck since the last tick */
    enum err error;   /* the stuck request's last error */
    char detail[256]; /* the node's detail for that error, or empty */
};

/* Records whether an unfinished request is stuck. Call this for each request in a tick. */
void wait_log_note(struct ca *ca, const struct client_request *request);

/* Logs the start or the end of a wait, if either is due. Call this after the tick's calls to
 * wait_log_note. */
void wait_log_tick(struct ca *ca, uint64_t now_ms);

/* Ends the wait. Call this when a request gets its reply. */
void wait_log_end(struct ca *ca);

#endif
