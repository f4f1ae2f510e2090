#include "authority/enroll_hook.h"

#include "client/program/exec.h"
#include "client/program/stop_signal.h"
#include "common/clock.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static bool prepare_shell(const void *owner)
{
    const struct enroll_hook *hook = owner;
    char key[KEY_TEXT_SIZE];
    keys_print(hook->request->key, key);
    return setpgid(0, 0) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
           dup2(exec_memory_file(bytes_span(&hook->request->evidence)), STDIN_FILENO) >= 0 &&
           dup2(hook->output_fd, STDOUT_FILENO) >= 0 &&
           setenv("CHANGEAGENT_HOST", hook->request->host, 1) == 0 &&
           setenv("CHANGEAGENT_PUBLIC_KEY", key, 1) == 0;
}

/* Reads everything that the command has printed so far into `hook->output`, if that buffer is set.
 * Returns false if the output exceeds ENROLL_EVIDENCE_MAX. */
static bool read_output(const struct enroll_hook *hook)
{
    if (hook->output == NULL)
        return true;
    bytes_clear(hook->output);
    uint8_t *to = bytes_reserve(hook->output, ENROLL_EVIDENCE_MAX + 1);
    ssize_t size = pread(hook->output_fd, to, ENROLL_EVIDENCE_MAX + 1, 0);
    hook->output->size = size > 0 ? (size_t)size : 0;
    return size <= ENROLL_EVIDENCE_MAX;
}

static const char *wait_for_exit(const struct enroll_hook *hook, struct ca *ca)
{
    bool has_exited;
    int status = -1;
    do
        has_exited = exec_wait(hook->pid, -1, ca);
    while (!has_exited && read_output(hook) && clock_now_ms() < hook->end_ms &&
           !stop_signal_received());
    if (!has_exited)
        kill(-hook->pid, SIGKILL);
    (void)waitpid(hook->pid, &status, 0);
    if (!read_output(hook))
        return "it has printed more than 8 KiB";
    if (!has_exited)
        return "it did not finish in time";
    return status == 0 ? NULL : "its exit code was not 0";
}

void enroll_hook_start(struct enroll_hook *hook, const char *command)
{
    const char *const argv[] = {"/bin/sh", "-c", command, NULL};
    (void)signal(SIGCHLD, SIG_DFL); /* if SIGCHLD were ignored, the exit code would be lost */
    hook->output_fd = hook->output != NULL ? exec_memory_file(SPAN("", 0)) : STDERR_FILENO;
    hook->start_error =
        hook->output_fd < 0 ? errno : exec_child(argv, NULL, prepare_shell, hook, &hook->pid);
}

const char *enroll_hook_finish(struct enroll_hook *hook, struct ca *ca)
{
    const char *failure =
        hook->start_error != 0 ? "/bin/sh could not be started" : wait_for_exit(hook, ca);
    if (hook->output_fd > STDERR_FILENO)
        close(hook->output_fd);
    return failure;
}
