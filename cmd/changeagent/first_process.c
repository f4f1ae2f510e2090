#include "cmd/changeagent/first_process.h"

#include "common/bytes.h"
#include "common/err.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void exit_at_signal(int number)
{
    _exit(128 + number);
}

void first_process_catch_signals(void)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; getpid() == 1 && i < COUNT_OF(numbers); i++)
        if (signal(numbers[i], SIG_IGN) != SIG_IGN)
            (void)signal(numbers[i], exit_at_signal);
}

void first_process_reap(void)
{
    while (getpid() == 1 && waitpid(-1, NULL, WNOHANG) > 0)
        continue;
}
