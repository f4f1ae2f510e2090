#include "cmd/changeagent/data/orphan.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static FILE *open_proc_file(pid_t pid, const char *name)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return fopen(path, "re");
}

/* Reads the next variable from a /proc/PID/environ file, truncating it to fit the buffer. Returns
 * false at the end of the file. */
static bool read_variable(FILE *file, char variable[ORPHAN_MARK_SIZE])
{
    size_t size = 0;
    int byte;
    while ((byte = getc_unlocked(file)) > 0)
        if (size + 1 < ORPHAN_MARK_SIZE)
            variable[size++] = (char)byte;
    variable[size] = '\0';
    return byte != EOF;
}

/* Returns the PARENT field of the CHANGEAGENT_RUN variable of process `pid`, or 0 if that process
 * is not a command that was run for `consumer`. */
static long read_marked_parent(pid_t pid, const char *consumer)
{
    char start[ORPHAN_MARK_SIZE], variable[ORPHAN_MARK_SIZE], *end = NULL;
    long parent = 0;
    FILE *file = open_proc_file(pid, "environ");
    if (file == NULL)
        return 0;
    snprintf(start, sizeof start, ORPHAN_VARIABLE "%s:", consumer);
    while (parent == 0 && read_variable(file, variable)) {
        if (strncmp(variable, start, strlen(start)) != 0)
            continue;
        long marked = strtol(variable + strlen(start), &end, 10);
        if (*end == ':' && strtol(end + 1, NULL, 10) == pid)
            parent = marked;
    }
    (void)fclose(file);
    return parent;
}

/* Reads the parent's pid from /proc/PID/stat, which has the form "PID (NAME) STATE PARENT ...".
 * Returns false if the process has exited. */
static bool read_parent(pid_t pid, long *parent)
{
    char line[256] = "";
    FILE *file = open_proc_file(pid, "stat");
    if (file == NULL)
        return false;
    const char *end = fread(line, 1, sizeof line - 1, file) > 0 ? strrchr(line, ')') : NULL;
    (void)fclose(file);
    if (end == NULL || strlen(end) < strlen(") S 1"))
        return false;
    *parent = strtol(end + strlen(") S "), NULL, 10);
    return true;
}

static bool is_orphan(pid_t pid, const char *consumer)
{
    long marked = read_marked_parent(pid, consumer), parent;
    return marked != 0 && read_parent(pid, &parent) && parent != marked;
}

void orphan_mark(const char *consumer, pid_t parent, char mark[ORPHAN_MARK_SIZE])
{
    snprintf(mark, ORPHAN_MARK_SIZE, ORPHAN_VARIABLE "%s:%d:%d", consumer, (int)parent,
             (int)getpid());
}

pid_t orphan_find(const char *consumer)
{
    DIR *processes = opendir("/proc");
    pid_t found = 0;
    if (processes == NULL)
        return 0;
    for (const struct dirent *entry; found == 0 && (entry = readdir(processes)) != NULL;) {
        struct stat info;
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && fstatat(dirfd(processes), entry->d_name, &info, 0) == 0 &&
            info.st_uid == geteuid() && is_orphan(pid, consumer))
            found = pid;
    }
    closedir(processes);
    return found;
}
