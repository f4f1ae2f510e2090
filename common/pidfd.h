/* pidfd.h - the system calls for process file descriptors. glibc has wrappers only from 2.36. */
#ifndef COMMON_PIDFD_H
#define COMMON_PIDFD_H

#include <sys/syscall.h>
#include <unistd.h>

/* Both functions return -1 and set errno on failure. */
static inline int pidfd_for(pid_t pid)
{
    return (int)syscall(SYS_pidfd_open, pid, 0);
}

static inline int pidfd_kill(int pidfd, int signal)
{
    return (int)syscall(SYS_pidfd_send_signal, pidfd, signal, NULL, 0);
}

#endif
