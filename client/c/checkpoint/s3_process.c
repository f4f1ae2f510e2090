#include "client/c/checkpoint/s3_process.h"

#include "common/clock.h"
#include "common/pidfd.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>

enum { LIMIT_MS = 30000 };

#define REFRESH_NS UINT64_C(300000000000)
#define BY_PIDFD   ((idtype_t)3) /* glibc defines P_PIDFD only from 2.36 */

static enum err fail(struct s3_process *process, const char *what, int error)
{
    snprintf(process->failure, sizeof process->failure, "credential_process %s%s", what,
             error != 0 ? strerror(error) : "");
    return ERR_DENIED;
}

/* Starts the command `words`, and returns 0 or an errno value. The results of some setup calls are
 * ignored, because those calls cannot fail in glibc. */
static int spawn(char *const *words, int output, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSID);
    posix_spawn_file_actions_init(&files);
    int rc = posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    rc = rc ? rc : posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDWR, 0);
    rc = rc ? rc : posix_spawn_file_actions_adddup2(&files, STDIN_FILENO, STDERR_FILENO);
    rc = rc ? rc : posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    rc = rc ? rc : posix_spawnp(pid, words[0], &files, &attributes, words, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return rc;
}

/* Starts the command `line`. The parent keeps the write end of the pipe open, so that poll() never
 * reports end-of-file, and wakes up only when the child writes output or exits. */
static enum err start(struct s3_process *process, const char *line)
{
    struct s3_command command;
    if (!s3_process_text_split(line, &command))
        return fail(process, "must be a command of at most 4096 bytes with matching quotes", 0);
    if (pipe2(process->pipe, O_CLOEXEC) != 0)
        return fail(process, "cannot be started: ", errno);
    (void)fcntl(process->pipe[0], F_SETFL, O_NONBLOCK);
    int error = spawn(command.words, process->pipe[1], &process->pid);
    if (error != 0) {
        close(process->pipe[0]);
        close(process->pipe[1]);
        return fail(process, "cannot be started: ", error);
    }
    process->pidfd = pidfd_for(process->pid);
    process->deadline_ms = clock_now_ms() + LIMIT_MS;
    process->size = 0;
    return ERR_NONE;
}

/* Returns true if the child has exited. Waits on the pidfd if available, because the application
 * that uses this library may have reaped the child already, and the pid may have been reused. */
static bool reap(const struct s3_process *process, int flags, siginfo_t *info)
{
    int rc;
    do {
        *info = (siginfo_t){0};
        rc = process->pidfd >= 0 ? waitid(BY_PIDFD, (id_t)process->pidfd, info, WEXITED | flags)
                                 : waitid(P_PID, (id_t)process->pid, info, WEXITED | flags);
    } while (rc != 0 && errno == EINTR);
    return rc != 0 || info->si_pid != 0;
}

static enum err run(struct s3_process *process, const char *line, uint32_t wait_ms)
{
    siginfo_t info;
    if (process->pid == 0)
        TRY(start(process, line));
    struct pollfd events[] = {{process->pipe[0], POLLIN, 0}, {process->pidfd, POLLIN, 0}};
    (void)poll(events, COUNT_OF(events), (int)wait_ms);
    bool has_exited = reap(process, WNOHANG, &info);
    ssize_t got = read(process->pipe[0], process->output + process->size,
                       sizeof process->output - process->size);
    process->size += got > 0 ? (size_t)got : 0;
    if (process->size > S3_OUTPUT_MAX)
        return fail(process, "printed more than 32 KiB", 0);
    if (!has_exited && clock_now_ms() >= process->deadline_ms)
        return fail(process, "did not finish within 30 s", 0);
    if (!has_exited)
        return ERR_BUSY;
    if (info.si_status != 0)
        return fail(process, "failed; run it as the same user to see its error", 0);
    const char *wrong = s3_process_text_parse(SPAN(process->output, process->size),
                                              clock_wall_ns(NULL), &process->keys);
    return wrong != NULL ? fail(process, wrong, 0) : ERR_NONE;
}

enum err s3_process_step(struct s3_process *process, struct s3_settings *settings, uint32_t wait_ms)
{
    const struct s3_process_keys *keys = &process->keys;
    if (process->pid != 0 || keys->expires_ns < clock_wall_ns(NULL) + REFRESH_NS) {
        enum err err = run(process, settings->command, wait_ms);
        if (err == ERR_BUSY)
            return err;
        s3_process_close(process);
        if (err != ERR_NONE && keys->expires_ns <= clock_wall_ns(NULL))
            return err;
    }
    settings->key_id = keys->key_id;
    settings->secret = keys->secret;
    settings->token = keys->token[0] != '\0' ? keys->token : NULL;
    return ERR_NONE;
}

void s3_process_close(struct s3_process *process)
{
    siginfo_t info;
    if (process->pid == 0)
        return;
    if (!reap(process, WNOHANG, &info) && kill(-process->pid, SIGKILL) == 0)
        (void)reap(process, 0, &info);
    if (process->pidfd >= 0)
        close(process->pidfd);
    close(process->pipe[0]);
    close(process->pipe[1]);
    process->pid = 0;
}
