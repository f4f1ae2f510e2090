/* cached_pid.c - replaces getpid() of the C library with a version that caches the pid. It is
 * linked into the processes that handle writes.
 *
 * libzmq calls getpid() for every signal between threads, to detect a fork, and those calls are a
 * third of all system calls of a write. The client library and other programs do not link this
 * file. */
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

static pid_t cached;

static void read_pid(void)
{
    cached = (pid_t)syscall(SYS_getpid);
}

__attribute__((constructor)) static void begin_caching(void)
{
    if (pthread_atfork(NULL, NULL, read_pid) == 0)
        read_pid();
}

__attribute__((used)) pid_t getpid(void)
{
    return cached != 0 ? cached : (pid_t)syscall(SYS_getpid);
}
