#include "delivery/sync/crash_restart.h"

#include "client/program/stop_signal.h"

#include <signal.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

static char **arguments;
static const char *program;
static mode_t first_umask;

static void on_abort(int number)
{
    static const char message[] = "changeagent: sync: internal error during a trial; restarting\n";
    (void)!write(STDERR_FILENO, message, sizeof message - 1);
    umask(first_umask);
    if (stop_signal_received()) { /* keep a SIGTERM pending, so the restarted `sync` stops */
        sigset_t stop;
        sigemptyset(&stop);
        sigaddset(&stop, SIGTERM);
        (void)sigprocmask(SIG_BLOCK, &stop, NULL);
        (void)raise(SIGTERM);
    }
    execv(program, arguments);
    (void)raise(number);
}

void crash_restart_prepare(char **argv, mode_t user_umask)
{
    arguments = argv;
    program = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    first_umask = user_umask;
}

void crash_restart_enable(bool is_enabled)
{
    const struct sigaction action = {.sa_handler = is_enabled ? on_abort : SIG_DFL,
                                     .sa_flags = SA_NODEFER | SA_RESETHAND};
    (void)sigaction(SIGABRT, &action, NULL);
}
