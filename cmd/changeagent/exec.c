#include "cmd/changeagent/exec.h"

#include "cmd/changeagent/args.h"
#include "cmd/changeagent/print_text.h"
#include "common/bytes.h"
#include "common/program_path.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS_MAX = 32 };

int exec_program(const char *name, const char *const argv[])
{
    char path[PROGRAM_PATH_MAX] = "";
    char *words[WORDS_MAX] = {path};
    if (program_path(name, path) != ERR_NONE) {
        print_stderr("our own program has no path: %s", strerror(errno));
        return EXIT_SYSTEM;
    }
    for (size_t i = 0; argv[i] != NULL && i + 2 < WORDS_MAX; i++)
        memcpy(&words[i + 1], &argv[i], sizeof words[i]); /* execv takes char *, and changes none */
    execv(path, words);
    print_stderr("%s cannot be run: %s%s", path, strerror(errno),
                 errno == ENOENT ? "; it belongs to a node, which is not installed here" : "");
    return EXIT_SYSTEM;
}

/* In the child. Returns an errno. */
static int become_command(char *const words[], char **variables, int input)
{
    static const int defaults[] = {SIGTERM, SIGPIPE};
    sigset_t none;
    sigemptyset(&none);
    for (size_t i = 0; i < COUNT_OF(defaults); i++)
        (void)signal(defaults[i], SIG_DFL);
    if (sigprocmask(SIG_SETMASK, &none, NULL) != 0)
        return errno;
    if (dup2(input, STDIN_FILENO) < 0 || fcntl(STDIN_FILENO, F_SETFD, 0) != 0)
        return errno;
    execvpe(words[0], words, variables);
    return errno;
}

int exec_child(const char *const argv[], char **variables, int input, pid_t *pid)
{
    char *const *words;
    int failure[2], error = 0;
    memcpy(&words, &argv, sizeof words); /* execvpe takes char *, and changes none */
    if (pipe2(failure, O_CLOEXEC) != 0)
        return errno;
    *pid = fork();
    if (*pid == 0) {
        error = become_command(words, variables, input);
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
