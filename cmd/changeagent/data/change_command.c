#include "cmd/changeagent/data/change_command.h"

#include "cmd/changeagent/data/change_variables.h"
#include "cmd/changeagent/data/orphan.h"
#include "client/program/exec.h"
#include "cmd/changeagent/first_process.h"
#include "client/program/print_text.h"
#include "client/program/stop_signal.h"
#include "client/seat.h"
#include "common/clock.h"
#include "common/err.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAUSE_MS = 1000, PAUSE_MAX_MS = 60000, POLL_MS = 200, SEAT_POLL_MS = 10 };

/* ---- the process ----------------------------------------------------------------------------- */

struct launch {
    int input;
    const struct change_command *command;
    pid_t parent;
    /* The buffer for the environment entry ORPHAN_VARIABLE (see orphan.h). Only the child can fill
     * it in, because the entry contains the child's pid. */
    char *mark;
};

static bool prepare(const void *owner)
{
    const struct launch *launch = owner;
    if (launch->command->consumer != NULL)
        orphan_mark(launch->command->consumer, launch->parent, launch->mark);
    if (launch->command->ignores_sigint)
        (void)signal(SIGINT, SIG_IGN);
    return dup2(launch->input, STDIN_FILENO) >= 0 && fcntl(STDIN_FILENO, F_SETFD, 0) == 0;
}

/* Builds a NULL-terminated environment in `list` from `variables`. `mark` is the new
 * ORPHAN_VARIABLE entry, which replaces any inherited one. */
static void list_variables(char **variables, char *mark, struct bytes *list)
{
    bytes_append(list, (const void *)&mark, sizeof mark);
    for (; *variables != NULL; variables++)
        if (strncmp(*variables, ORPHAN_VARIABLE, strlen(ORPHAN_VARIABLE)) != 0)
            bytes_append(list, (const void *)variables, sizeof *variables);
    bytes_append(list, (const void *)variables, sizeof *variables);
}

/* Waits for the process to exit, and returns its wait status, or -1 if the status is unknown. Each
 * stop signal after the first sends SIGTERM to the process. */
static int wait_for_end(struct ca *ca, pid_t pid)
{
    int status = -1;
    for (int handled = 1; !exec_wait(pid, -1, ca);) {
        if (stop_signal_count() > handled) {
            handled = stop_signal_count();
            kill(pid, SIGTERM);
        }
    }
    (void)waitpid(pid, &status, 0);
    return status;
}

static void report(const struct change_command *command, uint64_t id, int status)
{
    const char *name = command->words[0];
    if (status == -1)
        print_stderr("change %llu: the exit code of %s is not known", (unsigned long long)id, name);
    else if (WIFSIGNALED(status))
        print_stderr("change %llu: %s was killed by signal %d", (unsigned long long)id, name,
                     WTERMSIG(status));
    else
        print_stderr("change %llu: %s failed with exit code %d", (unsigned long long)id, name,
                     WEXITSTATUS(status));
}

static bool run_once(struct change_command *command, struct ca *ca, const struct ca_row *row,
                     char **variables, struct ca_bytes input)
{
    SCOPED(bytes) marked = {0};
    char mark[ORPHAN_MARK_SIZE] = "";
    pid_t pid;
    if (command->consumer != NULL) {
        list_variables(variables, mark, &marked);
        variables = (char **)(void *)marked.data;
    }
    int fd = exec_memory_file(SPAN_OF(input));
    const struct launch launch = {fd, command, getpid(), mark};
    int error = fd < 0 ? errno : exec_child(command->words, variables, prepare, &launch, &pid);
    if (fd >= 0)
        close(fd);
    if (error != 0) {
        print_stderr("change %llu: %s: %s", (unsigned long long)row->id, command->words[0],
                     strerror(error));
        return false;
    }
    int status = wait_for_end(ca, pid);
    first_process_reap();
    if (status != 0)
        report(command, row->id, status);
    return status == 0;
}

/* Sleeps for `pause_ms` while polling the client, or until the follower is deposed. Returns false
 * if a stop signal has arrived. */
static bool pause_for(const struct change_command *command, struct ca *ca, uint64_t pause_ms)
{
    uint64_t end_ms = clock_now_ms() + pause_ms;
    for (uint64_t now_ms; !stop_signal_received() && (now_ms = clock_now_ms()) < end_ms &&
                          seat_of_follower(command->follow) != SEAT_DEPOSED;) {
        stop_signal_wait(-1, (int)min_u64(end_ms - now_ms, POLL_MS));
        ca_poll(ca, 0);
    }
    return !stop_signal_received();
}

/* Waits while it is not known whether this process still has its name. */
static enum seat_state wait_for_seat(const struct change_command *command, struct ca *ca)
{
    ca_poll(ca, 0);
    while (seat_of_follower(command->follow) == SEAT_ASKING && pause_for(command, ca, SEAT_POLL_MS))
        ;
    return seat_of_follower(command->follow);
}

/* Waits for any command that is still running from an earlier run of this consumer. If such a
 * command finished after ours, it would overwrite the effect of newer changes. Returns false if a
 * signal has arrived. */
static bool wait_for_orphans(const struct change_command *command, struct ca *ca)
{
    const char *consumer = command->consumer;
    for (pid_t pid, announced = 0;
         seat_of_follower(command->follow) != SEAT_DEPOSED && (pid = orphan_find(consumer)) != 0;
         announced = pid) {
        if (pid != announced)
            print_stderr("follow: waiting for process %d, the command that an earlier run of "
                         "consumer %s started, to exit",
                         (int)pid, consumer);
        if (!pause_for(command, ca, POLL_MS))
            return false;
    }
    return true;
}

enum change_command_result change_command_run(struct change_command *command, struct ca *ca,
                                              const struct ca_row *row, const char *cursor,
                                              struct ca_bytes input)
{
    SCOPED(change_variables) variables = {0};
    uint64_t pause_ms = PAUSE_MS;
    bool may_wait = !command->has_run && command->consumer != NULL;
    if (may_wait && !wait_for_orphans(command, ca))
        return CHANGE_COMMAND_STOPPED;
    command->has_run = true;
    change_variables_open(&variables, row, cursor);
    for (uint64_t attempts = 1;; attempts++) {
        if ((may_wait || attempts > 1) && wait_for_seat(command, ca) != SEAT_ACTIVE)
            return stop_signal_received() ? CHANGE_COMMAND_STOPPED : CHANGE_COMMAND_DROPPED;
        if (run_once(command, ca, row, variables.at, input))
            return CHANGE_COMMAND_DONE;
        /* Do not report a failure after a stop signal: systemd sends SIGTERM to the command too, so
         * its exit status says nothing about the change. */
        if (attempts == command->attempts_max && !stop_signal_received())
            return CHANGE_COMMAND_FAILED;
        if (!pause_for(command, ca, pause_ms))
            return CHANGE_COMMAND_STOPPED;
        pause_ms = 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
    }
}

/* ---- starting -------------------------------------------------------------------------------- */

static bool can_run(const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 && S_ISREG(info.st_mode) && access(path, X_OK) == 0;
}

/* Searches PATH in the same way as execvp. */
bool change_command_exists(const char *name)
{
    const char *directories = getenv("PATH");
    char path[4096];
    if (strchr(name, '/') != NULL)
        return can_run(name);
    if (directories == NULL)
        directories = "/bin:/usr/bin";
    for (const char *at = directories;; at++) {
        int size = (int)strcspn(at, ":");
        snprintf(path, sizeof path, "%.*s/%s", size > 0 ? size : 1, size > 0 ? at : ".", name);
        if (can_run(path))
            return true;
        at += size;
        if (*at == '\0')
            return false;
    }
}

bool change_command_open(struct change_command *command)
{
    struct sigaction inherited;
    command->ignores_sigint =
        sigaction(SIGINT, NULL, &inherited) == 0 && inherited.sa_handler == SIG_IGN;
    return stop_signal_install(true);
}
