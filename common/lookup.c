#include "common/lookup.h"

#include <pthread.h>
#include <signal.h>

static void *run_thread(void *self)
{
    struct lookup *lookup = self;
    pthread_setname_np(pthread_self(), "dns");
    lookup->run(lookup);
    lookup_close(lookup);
    return NULL;
}

/* Starts the thread with all signals blocked, so that it never receives the program's signals. A
 * new thread inherits the signal mask of its creator. */
static bool start_thread(struct lookup *lookup)
{
    pthread_t thread;
    sigset_t all, saved;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &saved);
    int error = pthread_create(&thread, NULL, run_thread, lookup);
    pthread_sigmask(SIG_SETMASK, &saved, NULL);
    if (error == 0)
        pthread_detach(thread);
    return error == 0;
}

void *lookup_open(const struct lookup *query, size_t size)
{
    /* `soft` makes a failed allocation non-fatal, because the client library must not exit. */
    struct bytes memory = {.soft = true};
    bytes_append(&memory, query, size);
    struct lookup *lookup = (void *)memory.data;
    if (lookup == NULL)
        return NULL;
    lookup->references = 2;
    if (start_thread(lookup))
        return lookup;
    bytes_free(lookup);
    return NULL;
}

bool lookup_is_done(const struct lookup *lookup)
{
    return __atomic_load_n(&lookup->references, __ATOMIC_ACQUIRE) == 1;
}

void lookup_close(struct lookup *lookup)
{
    if (lookup != NULL && __atomic_sub_fetch(&lookup->references, 1, __ATOMIC_ACQ_REL) == 0)
        bytes_free(lookup);
}
