/* keepalive.h - polls the client handle from a second thread while the main thread does disk I/O.
 *
 * Writing a new version of the files, or even a single fsync, can take so long that the cluster
 * would otherwise report this machine as unresponsive. Only one thread uses the handle at a
 * time. */
#ifndef DELIVERY_SYNC_KEEPALIVE_H
#define DELIVERY_SYNC_KEEPALIVE_H

#include "client/changeagent.h"

#include <pthread.h>

/* It is safe to close a zeroed struct. */
struct keepalive {
    struct ca *ca;
    pthread_t thread;
    pthread_mutex_t mutex; /* held by the thread that may use the handle */
    pthread_cond_t closing;
    bool is_open, is_active;
};

/* Starts the thread, with polling turned off. Returns 0, or an errno. */
int keepalive_open(struct keepalive *keepalive, struct ca *ca);
void keepalive_close(struct keepalive *keepalive);

/* Turns polling by the thread on or off. While polling is on, the caller must not use the handle or
 * its watches, and must not fork. Returns the previous setting, for the caller to restore. */
bool keepalive_set(struct keepalive *keepalive, bool is_active);

#endif
