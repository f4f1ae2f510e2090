#include "delivery/sync/keepalive.h"

#include "common/clock.h"

#include <signal.h>
#include <time.h>

enum { POLL_US = 250000, SECOND_US = 1000000 };

static void *run(void *owner)
{
    struct keepalive *keepalive = owner;
    pthread_mutex_lock(&keepalive->mutex);
    while (keepalive->is_open) {
        ca_poll(keepalive->ca, 0);
        uint64_t end_us = clock_now_us() + POLL_US;
        const struct timespec end = {(time_t)(end_us / SECOND_US),
                                     (long)(end_us % SECOND_US) * 1000};
        pthread_cond_timedwait(&keepalive->closing, &keepalive->mutex, &end);
    }
    pthread_mutex_unlock(&keepalive->mutex);
    return NULL;
}

int keepalive_open(struct keepalive *keepalive, struct ca *ca)
{
    pthread_condattr_t attributes;
    sigset_t all, before;
    *keepalive = (struct keepalive){.ca = ca, .mutex = PTHREAD_MUTEX_INITIALIZER, .is_open = true};
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&keepalive->closing, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_lock(&keepalive->mutex);
    /* Block all signals in the new thread, so that they interrupt the waits of the main thread. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&keepalive->thread, NULL, run, keepalive);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    keepalive->is_open = error == 0;
    return error;
}

void keepalive_close(struct keepalive *keepalive)
{
    if (!keepalive->is_open)
        return;
    keepalive_set(keepalive, false);
    keepalive->is_open = false;
    pthread_cond_signal(&keepalive->closing);
    pthread_mutex_unlock(&keepalive->mutex);
    pthread_join(keepalive->thread, NULL);
    pthread_cond_destroy(&keepalive->closing);
}

bool keepalive_set(struct keepalive *keepalive, bool is_active)
{
    bool was_active = keepalive->is_active;
    keepalive->is_active = is_active;
    if (keepalive->is_open && is_active != was_active)
        (is_active ? pthread_mutex_unlock : pthread_mutex_lock)(&keepalive->mutex);
    return was_active;
}
