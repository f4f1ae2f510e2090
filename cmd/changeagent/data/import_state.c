#include "cmd/changeagent/data/import_state.h"

#include "cmd/changeagent/write_name.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { RECORD_SIZE = 512 };

#define FORM "changeagent import 1\n"

static enum err lock(const struct import_state *state)
{
    if (flock(state->fd, LOCK_EX | LOCK_NB) == 0)
        return ERR_NONE;
    return errno == EWOULDBLOCK ? ERR_LOCKED : ERR_IO;
}

/* Reads a line "NAME VALUE" and advances `*at`. Returns false if the line has another name or form,
 * or if the value does not fit. */
static bool take(const char **at, const char *name, char *value, size_t capacity)
{
    size_t name_size = strlen(name), size = strcspn(*at, "\n");
    if (strncmp(*at, name, name_size) != 0 || size <= name_size + 1 ||
        size - name_size - 1 >= capacity || (*at)[size] != '\n')
        return false;
    snprintf(value, capacity, "%.*s", (int)(size - name_size - 1), *at + name_size + 1);
    *at += size + 1;
    return true;
}

static bool take_number(const char **at, const char *name, uint64_t *number)
{
    char text[24], *end;
    if (!take(at, name, text, sizeof text))
        return false;
    errno = 0;
    *number = strtoull(text, &end, 10);
    return errno == 0 && *end == '\0';
}

static bool parse(struct import_state *state, const char *text)
{
    char name[WRITE_NAME_MAX], done[4];
    if (strncmp(text, FORM, strlen(FORM)) != 0)
        return false;
    text += strlen(FORM);
    bool fine = take(&text, "digest", state->digest, sizeof state->digest) &&
                take_number(&text, "changes", &state->changes) &&
                take_number(&text, "line", &state->line) &&
                take_number(&text, "under-way-to", &state->to) &&
                take(&text, "write", name, sizeof name) &&
                /* The write id is not used while no put is in flight (`to` is 0), so an invalid id
                 * is accepted in that case. */
                (write_name_parse(name, &state->write) || state->to == 0) &&
                take(&text, "done", done, sizeof done);
    state->done = fine && strcmp(done, "yes") == 0;
    if (fine && take(&text, "cluster", state->cluster, sizeof state->cluster))
        return take(&text, "history", state->history, sizeof state->history);
    return fine;
}

/* Returns true if the state file belongs to a different cluster. The file is read without locking
 * it, because an import into the other cluster may hold the lock. */
static bool is_of_other_cluster(const char *path, const char *cluster)
{
    char text[RECORD_SIZE + 1] = "";
    struct import_state other = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_read = pread(fd, text, RECORD_SIZE, 0) > 0 && parse(&other, text);
    close(fd);
    return is_read && *other.cluster != '\0' && strcmp(other.cluster, cluster) != 0;
}

static enum err choose_path(struct import_state *state, const char *path, const char *cluster)
{
    int size = snprintf(state->path, sizeof state->path, "%s.%s", path, cluster);
    if (size >= (int)sizeof state->path) {
        errno = ENAMETOOLONG;
        return ERR_IO;
    }
    if (access(state->path, F_OK) != 0 && !is_of_other_cluster(path, cluster))
        state->path[strlen(path)] = '\0';
    return ERR_NONE;
}

enum err import_state_open(struct import_state *state, const char *path, const char *cluster)
{
    char text[RECORD_SIZE + 1] = "";
    TRY(choose_path(state, path, cluster));
    state->fd = open(state->path, O_RDWR | O_CLOEXEC);
    if (state->fd < 0)
        return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    TRY(lock(state));
    ssize_t got = pread(state->fd, text, RECORD_SIZE, 0);
    if (got <= 0) /* an empty file means that the import was killed before it wrote anything */
        return got < 0 ? ERR_IO : ERR_NOT_FOUND;
    return parse(state, text) ? ERR_NONE : ERR_CORRUPT;
}

enum err import_state_create(struct import_state *state)
{
    if (state->fd <= 0) {
        state->fd = open(state->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (state->fd < 0)
            return errno == EEXIST ? ERR_LOCKED : ERR_IO;
        TRY(lock(state));
    }
    return import_state_save(state);
}

enum err import_state_save(const struct import_state *state)
{
    char text[RECORD_SIZE + 1], name[WRITE_NAME_MAX];
    if (state->fd <= 0)
        return ERR_NONE;
    write_name_print(&state->write, name);
    int size =
        snprintf(text, sizeof text,
                 FORM "digest %s\nchanges %llu\nline %llu\nunder-way-to %llu\nwrite %s\ndone %s\n",
                 state->digest, (unsigned long long)state->changes, (unsigned long long)state->line,
                 (unsigned long long)state->to, name, state->done ? "yes" : "no");
    if (*state->cluster != '\0') /* these fields come last, where older versions ignore them */
        size += snprintf(text + size, sizeof text - (size_t)size, "cluster %s\nhistory %s\n",
                         state->cluster, state->history);
    memset(text + size, '\n', RECORD_SIZE - (size_t)size);
    bool fine = pwrite(state->fd, text, RECORD_SIZE, 0) == RECORD_SIZE && fdatasync(state->fd) == 0;
    return fine ? ERR_NONE : ERR_IO;
}

void import_state_close(struct import_state *state)
{
    if (state->fd > 0)
        close(state->fd);
    *state = (struct import_state){0};
}
