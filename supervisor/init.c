#include "supervisor/init.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/service.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TIMEOUT_MS = 30000, PATH_BYTES_MAX = 4200 };

static bool exists(const char *data, const char *name)
{
    char path[PATH_BYTES_MAX];
    return access(path_join(path, sizeof path, data, name), F_OK) == 0;
}

/* True: a start has created the log, but nothing was ever stored in it. */
static bool has_unused_log(const char *data)
{
    return exists(data, "identity/incarnation") && !exists(data, "identity/high-water");
}

/* Files that the lock, an earlier start or --show-key have created. */
static bool is_expected(const char *name)
{
    static const char *const names[] = {".",       "..",       "lock",
                                        "run",     "identity", "lost+found",
                                        "node.id", "node.key", "node.key_secret"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

/* False: it contains something, which is logged, or cannot be read. */
static bool is_empty(const char *path)
{
    DIR *dir = opendir(path);
    bool empty = dir != NULL || errno == ENOENT;
    for (struct dirent *entry; empty && dir != NULL && (entry = readdir(dir)) != NULL;) {
        empty = is_expected(entry->d_name);
        if (!empty)
            log_error("init_refused", kv_text("data", path), kv_text("holds", entry->d_name),
                      kv_text("advice",
                              "--init needs an empty directory; start the node without --init, "
                              "or choose another directory"));
    }
    if (dir != NULL)
        closedir(dir);
    return empty;
}

static enum err remember(const char *data)
{
    char path[PATH_BYTES_MAX];
    int fd = open(path_join(path, sizeof path, data, "init"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool done = fd >= 0 && fsync(fd) == 0;
    if (!done)
        log_error("init_failed", kv_text("path", path), kv_text("reason", strerror(errno)));
    if (fd >= 0)
        close(fd);
    return done ? ERR_NONE : ERR_SYSTEM;
}

enum err init_begin(struct init *init, const char *data)
{
    char identity[PATH_BYTES_MAX];
    if (!exists(data, "init") && !has_unused_log(data) &&
        (!is_empty(data) || !is_empty(path_join(identity, sizeof identity, data, "identity"))))
        return ERR_CONFIG;
    TRY(remember(data));
    init->wanted = true;
    init->data = data;
    init->deadline_ms = clock_now_ms() + TIMEOUT_MS;
    return ERR_NONE;
}

void init_forget(const char *data)
{
    char path[PATH_BYTES_MAX];
    unlink(path_join(path, sizeof path, data, "init")); /* left behind, it harms nobody */
}

bool init_on_message(struct init *init, const char *key, const char *value)
{
    if (!init->wanted || init->done || strcmp(key, "founded") != 0)
        return false;
    init->done = true;
    init_forget(init->data);
    log_info("founded", kv_text("cluster", value));
    printf("cluster %s\n", value);
    fflush(stdout);
    return true;
}

bool init_timed_out(struct init *init)
{
    if (!init->wanted || init->done || clock_now_ms() < init->deadline_ms)
        return false;
    init->deadline_ms = UINT64_MAX;
    log_error("init_failed", kv_text("advice", "the lines above show what it waits for"));
    return true;
}

int init_exit_code(const struct init *init, int code)
{
    bool failed = init->wanted && !init->done && code == EXIT_DONE;
    return failed ? EXIT_RETRY : code;
}
