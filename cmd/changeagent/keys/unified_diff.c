#include "cmd/changeagent/keys/unified_diff.h"

#include "cmd/changeagent/exec.h"
#include "common/err.h"
#include "common/file.h"
#include "common/text.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FROM, TO, OUTPUT, FILE_COUNT, OUTPUT_MAX = 64 << 20 };

/* Files in memory, so that values never reach a disk. */
struct files {
    int fds[FILE_COUNT];
    char paths[FILE_COUNT][32];
};

static bool open_file(struct files *files, int slot, struct span content)
{
    files->fds[slot] = exec_memory_file(content);
    snprintf(files->paths[slot], sizeof files->paths[slot], "/proc/self/fd/%d", files->fds[slot]);
    return files->fds[slot] >= 0;
}

static void files_close(struct files *files)
{
    for (int slot = 0; slot < FILE_COUNT; slot++)
        if (files->fds[slot] > 0)
            close(files->fds[slot]);
}

static bool prepare_diff(const void *owner)
{
    const struct files *files = owner;
    return fcntl(files->fds[FROM], F_SETFD, 0) == 0 && fcntl(files->fds[TO], F_SETFD, 0) == 0 &&
           dup2(files->fds[OUTPUT], STDOUT_FILENO) >= 0 && setenv("LC_ALL", "C", 1) == 0;
}

static bool run_diff(const struct files *files)
{
    const char *const words[] = {"diff", "-au", files->paths[FROM], files->paths[TO], NULL};
    pid_t pid;
    int status;
    (void)signal(SIGCHLD, SIG_DFL); /* the exit code is discarded while it is ignored */
    return exec_child_prepared(words, NULL, prepare_diff, files, &pid) == 0 &&
           waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) <= 1;
}

bool unified_diff(struct span from, struct span to, struct bytes *hunks)
{
    SCOPED(files) files = {0};
    SCOPED(bytes) output = {0};
    const char *reason;
    if (!open_file(&files, FROM, from) || !open_file(&files, TO, to) ||
        !open_file(&files, OUTPUT, SPAN("", 0)) || !run_diff(&files) ||
        file_read(files.paths[OUTPUT], OUTPUT_MAX, 0, &output, &reason) != ERR_NONE)
        return false;
    struct span rest = bytes_span(&output);
    for (int line = 0; line < 2 && rest.size > 0; line++)
        (void)span_take_line(&rest);
    bytes_append_span(hunks, rest);
    return true;
}
