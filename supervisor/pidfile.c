#include "supervisor/pidfile.h"

#include "common/bytes.h"
#include "common/file.h"
#include "common/json_out.h"
#include "common/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { STAT_START_FIELD = 22, FILE_MAX = 16384 };

static void append_pair(struct json_out *json, const char *key, const char *value)
{
    json->gap = "\n ";
    json_out_string(json, key, value);
}

/* pidfile_read, also that of earlier releases, depends on this exact layout. */
static void append_process(struct json_out *json, const struct pidfile_process *process)
{
    json_out_begin(json, process->name, '{');
    json_out_number(json, "pid", (uint64_t)process->pid);
    json_out_number(json, "start", process->start);
    json_out_end(json, '}');
}

static void append_all(struct bytes *out, const struct pidfile *pidfile)
{
    struct json_out json = {.to = out, .spaced = true, .minimal_escapes = true};
    json_out_begin(&json, NULL, '{');
    append_process(&json, &pidfile->supervisor);
    json.gap = "\n ";
    json_out_begin(&json, "pids", '{');
    for (uint32_t i = 0; i < pidfile->child_count; i++) {
        if (pidfile->children[i].pid == 0)
            continue;
        json.gap = "\n  ";
        append_process(&json, &pidfile->children[i]);
    }
    json_out_end(&json, '}');
    append_pair(&json, "name", pidfile->name);
    append_pair(&json, "data", pidfile->data);
    append_pair(&json, "run_dir", pidfile->run_dir);
    for (uint32_t i = 0; i < pidfile->value_count; i++)
        append_pair(&json, pidfile->values[i].key, pidfile->values[i].value);
    json_out_end_line(&json, '}');
}

static enum err failed(struct pidfile *pidfile, const char *path)
{
    if (!pidfile->stale)
        log_error("pids_not_written", kv_text("path", path), kv_text("reason", strerror(errno)));
    pidfile->stale = true;
    return ERR_SYSTEM;
}

/* Lends /proc/PID/stat from field 3 on, behind the name. NULL: there is no such process. */
static const char *read_stat(pid_t pid, char *text, size_t capacity)
{
    char path[40];
    snprintf(path, sizeof path, "/proc/%ld/stat", (long)pid);
    file_read_start(path, text, capacity);
    char *at = strrchr(text, ')'); /* the name can contain spaces and brackets */
    return at != NULL && at[1] == ' ' ? at + 2 : NULL;
}

uint64_t pidfile_start_time(pid_t pid)
{
    char text[1024];
    const char *at = read_stat(pid, text, sizeof text);
    for (int field = 3; at != NULL && field < STAT_START_FIELD; field++) {
        at = strchr(at, ' ');
        at = at != NULL ? at + 1 : NULL;
    }
    return at != NULL ? strtoull(at, NULL, 10) : 0;
}

bool pidfile_is_running(const struct pidfile_process *process)
{
    char text[1024];
    if (process->pid <= 0 || process->start == 0)
        return false;
    const char *state = read_stat(process->pid, text, sizeof text);
    bool dead = state == NULL || *state == 'Z' || *state == 'X';
    return !dead && pidfile_start_time(process->pid) == process->start;
}

const char *pidfile_value(const struct pidfile *pidfile, const char *key)
{
    for (uint32_t slot = 0; slot < pidfile->value_count; slot++)
        if (strcmp(pidfile->values[slot].key, key) == 0)
            return pidfile->values[slot].value;
    return NULL;
}

bool pidfile_set_value(struct pidfile *pidfile, const char *key, const char *value)
{
    uint32_t slot = 0;
    while (slot < pidfile->value_count && strcmp(pidfile->values[slot].key, key) != 0)
        slot++;
    struct pidfile_set_value *place = &pidfile->values[slot];
    if (slot == PIDFILE_VALUES_MAX || strlen(key) >= sizeof place->key ||
        strlen(value) >= sizeof place->value)
        return false;
    snprintf(place->key, sizeof place->key, "%s", key);
    snprintf(place->value, sizeof place->value, "%s", value);
    if (slot == pidfile->value_count)
        pidfile->value_count++;
    return true;
}

enum err pidfile_write(struct pidfile *pidfile, const char *path)
{
    SCOPED(bytes) text = {0};
    append_all(&text, pidfile);
    if (file_replace(path, bytes_span(&text), 0644, FILE_NO_SYNC) != ERR_NONE)
        return failed(pidfile, path);
    pidfile->stale = false;
    return ERR_NONE;
}

void pidfile_read(struct pidfile *pidfile, const char *path)
{
    static const char start_of_process[] = "{\"pid\": ";
    char text[FILE_MAX];
    pidfile->supervisor = (struct pidfile_process){0};
    pidfile->child_count = 0;
    file_read_start(path, text, sizeof text);
    bool first = true;
    for (char *at = strstr(text, start_of_process); at != NULL;
         at = strstr(at + 1, start_of_process)) {
        long pid = 0;
        unsigned long long start = 0;
        if (sscanf(at, "{\"pid\": %ld, \"start\": %llu}", &pid, &start) != 2)
            continue;
        struct pidfile_process process = {.pid = (pid_t)pid, .start = start};
        if (first)
            pidfile->supervisor = process;
        else if (pidfile->child_count < PIDFILE_PROCESSES_MAX)
            pidfile->children[pidfile->child_count++] = process;
        first = false;
    }
}
