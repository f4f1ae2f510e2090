/* keepalive.h - polls the client handle from a second thread while the main one works on the disk.
 *
 * Writing a new version of the files, or even a single fsync, can take so long that the cluster
 * would otherwise report this machine as unresponsive. Only one thread uses the handle at a
 * time. */
#ifndef DELIVERY_SYNC_KEEPALIVE_H
#define DELIVERY_SYNC_KEEPALIVE_H

#include "client/changeagent.h"

#include <pthread.h>

/* Zeroed is closed. */
struct keepalive {
    struct ca *ca;
    pthread_t thread;
    pthread_mutex_t mutex; /* held by the thread that may use the handle */
    pthread_cond_t closing;
    bool is_open, is_active;
};

/* Starts the thread, which is not active yet. Returns 0, or an errno. */
int keepalive_open(struct keepalive *keepalive, struct ca *ca);
void keepalive_close(struct keepalive *keepalive);

/* Turns polling by the thread on or off. While it is on, the caller must neither use the handle or
 * its watches, nor fork. Returns the previous setting, for the caller to restore. */
bool keepalive_set(struct keepalive *keepalive, bool is_active);

#endif
