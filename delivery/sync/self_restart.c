#include "delivery/sync/self_restart.h"

#include "client/program/stop_signal.h"

#include <signal.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

static char **arguments;
static const char *program;
static mode_t first_umask;

/* SIGTERM stays blocked and pending, so that the restarted `sync` stops. */
void self_restart(void)
{
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &stop, NULL);
    if (stop_signal_received())
        (void)raise(SIGTERM);
    umask(first_umask);
    execv(program, arguments);
}

static void on_abort(int number)
{
    static const char message[] = "changeagent: sync: internal error during a trial; restarting\n";
    (void)!write(STDERR_FILENO, message, sizeof message - 1);
    self_restart();
    (void)raise(number);
}

void self_restart_prepare(char **argv, mode_t user_umask)
{
    arguments = argv;
    program = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    first_umask = user_umask;
}

void self_restart_on_crash(bool is_enabled)
{
    const struct sigaction action = {.sa_handler = is_enabled ? on_abort : SIG_DFL,
                                     .sa_flags = SA_NODEFER | SA_RESETHAND};
    (void)sigaction(SIGABRT, &action, NULL);
}
