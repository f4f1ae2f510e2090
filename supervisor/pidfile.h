/* pidfile.h - run/pids.json: the processes of a node, and the endpoints where it listens.
 *
 * The file is replaced by rename, so readers never see an incomplete one. Each pid comes with the
 * start time of the process (field 22 of /proc/PID/stat), because another process can get the same
 * pid later. */
#ifndef SUPERVISOR_PIDFILE_H
#define SUPERVISOR_PIDFILE_H

#include "common/err.h"

#include <stdint.h>
#include <sys/types.h>

enum { PIDFILE_PROCESSES_MAX = 8, PIDFILE_VALUES_MAX = 8, PIDFILE_TEXT_MAX = 480 };

struct pidfile_process {
    const char *name; /* constant; NULL after pidfile_read */
    pid_t pid;        /* 0: it is not running */
    uint64_t start;
};

struct pidfile_set_value {
    char key[16], value[PIDFILE_TEXT_MAX];
};

struct pidfile {
    const char *name, *data, *run_dir; /* lent */
    struct pidfile_process supervisor, children[PIDFILE_PROCESSES_MAX];
    uint32_t child_count;
    struct pidfile_set_value values[PIDFILE_VALUES_MAX]; /* api, stream, peer …, as announced */
    uint32_t value_count;
    bool stale; /* the file could not be updated */
};

/* The start time of a process; 0: there is none. */
uint64_t pidfile_start_time(pid_t pid);
/* False also for a zombie. */
bool pidfile_is_running(const struct pidfile_process *process);

/* Sets a value that a child announced. False: it is too long, or there are too many. */
bool pidfile_set_value(struct pidfile *pidfile, const char *key, const char *value);

/* Lends a value; NULL: it was not set. */
const char *pidfile_value(const struct pidfile *pidfile, const char *key);

/* Writes the file.
 * ERR_SYSTEM: the old file remains and `stale` is set; logged only the first time. */
MUST_USE enum err pidfile_write(struct pidfile *pidfile, const char *path);

/* Reads supervisor and children. There are none if the file is missing or damaged. */
void pidfile_read(struct pidfile *pidfile, const char *path);

#endif
