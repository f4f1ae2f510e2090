#include "client/program/exec.h"

#include "client/program/exit_code.h"
#include "client/program/print_text.h"
#include "common/bytes.h"
#include "common/file.h"
#include "common/pidfd.h"
#include "common/program_path.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS_MAX = 80, POLL_MS = 100, NO_PIDFD_MS = 2 };

int exec_program(const char *name, const char *const argv[])
{
    char path[PROGRAM_PATH_MAX] = "";
    char *words[WORDS_MAX] = {path};
    if (program_path(name, path) != ERR_NONE) {
        print_stderr("cannot find the path of this program: %s", strerror(errno));
        return EXIT_SYSTEM;
    }
    for (size_t i = 0; argv[i] != NULL && i + 2 < WORDS_MAX; i++)
        memcpy(&words[i + 1], &argv[i], sizeof words[i]); /* execv takes char *, and changes none */
    execv(path, words);
    print_stderr("%s cannot be run: %s%s", path, strerror(errno),
                 errno == ENOENT
                     ? "; it is part of the server, which is not installed on this machine"
                     : "");
    return EXIT_SYSTEM;
}

/* In the child. Returns an errno. */
static int become_command(char *const words[], char **variables)
{
    static const int defaults[] = {SIGTERM, SIGPIPE};
    sigset_t none;
    sigemptyset(&none);
    for (size_t i = 0; i < COUNT_OF(defaults); i++)
        (void)signal(defaults[i], SIG_DFL);
    if (sigprocmask(SIG_SETMASK, &none, NULL) != 0)
        return errno;
    execvpe(words[0], words, variables != NULL ? variables : environ);
    return errno;
}

int exec_child(const char *const argv[], char **variables, bool (*prepare)(const void *owner),
               const void *owner, pid_t *pid)
{
    char *const *words;
    int failure[2], error = 0;
    memcpy(&words, &argv, sizeof words); /* execvpe takes char *, and changes none */
    if (pipe2(failure, O_CLOEXEC) != 0)
        return errno;
    *pid = fork();
    if (*pid == 0) {
        error = prepare == NULL || prepare(owner) ? become_command(words, variables) : errno;
        _exit(write(failure[1], &error, sizeof error) < 0 ? 126 : 127);
    }
    if (*pid < 0)
        error = errno;
    close(failure[1]);
    if (*pid > 0 && read(failure[0], &error, sizeof error) > 0)
        (void)waitpid(*pid, NULL, 0);
    close(failure[0]);
    return error;
}

static bool has_exited(pid_t pid)
{
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

bool exec_wait(pid_t pid, int fd, struct ca *ca)
{
    if (has_exited(pid))
        return true;
    int pid_fd = pidfd_for(pid);
    struct pollfd either[] = {{.fd = pid_fd, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    (void)poll(either, COUNT_OF(either), pid_fd >= 0 ? POLL_MS : NO_PIDFD_MS);
    if (pid_fd >= 0)
        close(pid_fd);
    ca_poll(ca, 0);
    return has_exited(pid);
}

int exec_memory_file(struct span content)
{
    int fd = memfd_create("change", MFD_CLOEXEC);
    if (fd >= 0 && !file_write_all(fd, content)) {
        close(fd);
        return -1;
    }
    if (fd >= 0)
        (void)lseek(fd, 0, SEEK_SET);
    return fd;
}
