/* log.c - a line is written with one call, so that lines of several processes do not mix. */
#include "common/log.h"

#include "common/log_output.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static const char *const names[] = {"error", "warn", "info", "debug"};
static const char *const priorities[] = {"<3>", "<4>", "<6>", "<7>"}; /* sd-daemon(3) */
static bool has_journal;
static const char *process_name = "-";
static enum log_level level_max = LOG_INFO;

struct line {
    char at[LOG_LINE_MAX];
    size_t size;
};

static void put_char(struct line *line, char c)
{
    if (line->size < sizeof line->at - 1)
        line->at[line->size++] = c;
}

static void put_text(struct line *line, const char *text)
{
    while (*text)
        put_char(line, *text++);
}

/* Text from outside can contain any bytes: what is not printable is escaped. */
static void put_quoted(struct line *line, const char *text, size_t size)
{
    put_char(line, '"');
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)text[i];
        char escaped[5];
        if (c >= ' ' && c < 127 && c != '"' && c != '\\') {
            put_char(line, (char)c);
        } else {
            snprintf(escaped, sizeof escaped, "\\x%02x", c);
            put_text(line, escaped);
        }
    }
    put_char(line, '"');
}

static bool is_plain(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c <= ' ' || c >= 127 || c == '"' || c == '=' || c == '\\')
            return false;
    }
    return size > 0;
}

static void put_value(struct line *line, const struct kv *kv)
{
    char number[24];
    if (kv->text == NULL) {
        snprintf(number, sizeof number, "%llu", (unsigned long long)kv->number);
        put_text(line, number);
    } else if (is_plain(kv->text, kv->text_size)) {
        for (size_t i = 0; i < kv->text_size; i++)
            put_char(line, kv->text[i]);
    } else {
        put_quoted(line, kv->text, kv->text_size);
    }
}

static void put_time(struct line *line)
{
    struct timespec now;
    struct tm parts;
    char text[40];
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &parts);
    size_t size = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(text + size, sizeof text - size, ".%03ldZ ", now.tv_nsec / 1000000);
    put_text(line, text);
}

enum err log_parse_level(const char *prefix, const char *text, enum log_level *level)
{
    for (*level = LOG_ERROR; *level <= LOG_DEBUG; (*level)++)
        if (strcmp(text, names[*level]) == 0)
            return ERR_NONE;
    fprintf(stderr, "%snode/log_level: '%.32s' is not one of error warn info debug\n", prefix,
            text);
    return ERR_CONFIG;
}

/* systemd names the device and the inode of its stream, because stderr may have been redirected. */
static bool is_journal(int fd)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat info;
    char own[48];
    if (stream == NULL || fstat(fd, &info) != 0)
        return false;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)info.st_dev,
             (unsigned long long)info.st_ino);
    return strcmp(stream, own) == 0;
}

void log_open(const char *process, enum log_level level)
{
    process_name = process;
    level_max = level;
    has_journal = is_journal(STDERR_FILENO);
    log_output_open(STDERR_FILENO);
}

static bool write_line(enum log_level level, const char *event, const struct kv *kvs, size_t count)
{
    struct line line;
    line.size = 0;
    put_text(&line, has_journal ? priorities[level] : "");
    put_time(&line);
    put_text(&line, names[level]);
    put_text(&line, " process=");
    put_text(&line, process_name);
    put_text(&line, " event=");
    put_text(&line, event);
    for (size_t i = 0; i < count; i++) {
        if (kvs[i].key == NULL)
            continue;
        put_char(&line, ' ');
        put_text(&line, kvs[i].key);
        put_char(&line, '=');
        put_value(&line, &kvs[i]);
    }
    line.at[line.size++] = '\n';
    return log_output_write(SPAN(line.at, line.size));
}

void log_write(enum log_level level, const char *event, const struct kv *kvs, size_t count)
{
    if (level > level_max)
        return;
    uint64_t dropped = log_output_take_dropped();
    const struct kv report = kv_u64("count", dropped);
    if (dropped > 0 && write_line(LOG_WARN, "lines_dropped", &report, 1))
        dropped = 0;
    if (dropped > 0 || !write_line(level, event, kvs, count))
        log_output_add_dropped(dropped + 1);
}
