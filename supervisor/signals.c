#include "supervisor/signals.h"

#include "common/bytes.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

static const int stopping[] = {SIGTERM, SIGINT, SIGHUP};

/* Returns true if the signal is currently ignored, as SIGHUP is in a program started by
 * nohup(1). */
static bool is_ignored(int signal)
{
    struct sigaction action;
    return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static bool has_terminal(void)
{
    int fd = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

enum err signals_open(int *fd)
{
    sigset_t set;
    /* Ignore SIGUSR1 and SIGUSR2. Log rotation tools may send them, like SIGHUP, to ask for a new
     * log file, and by default they would terminate the process. */
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
    if (!has_terminal())
        signal(SIGHUP, SIG_IGN);
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    for (size_t i = 0; i < COUNT_OF(stopping); i++)
        if (stopping[i] != SIGHUP || !is_ignored(SIGHUP))
            sigaddset(&set, stopping[i]);
    if (sigprocmask(SIG_BLOCK, &set, NULL) != 0)
        return ERR_SYSTEM;
    *fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    return *fd >= 0 ? ERR_NONE : ERR_SYSTEM;
}

bool signals_stop_is_pending(void)
{
    sigset_t pending;
    sigpending(&pending);
    for (size_t i = 0; i < COUNT_OF(stopping); i++)
        if (sigismember(&pending, stopping[i]) == 1)
            return true;
    return false;
}
