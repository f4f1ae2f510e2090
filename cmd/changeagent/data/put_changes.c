#include "cmd/changeagent/data/put_changes.h"

#include "cmd/changeagent/data/change_line.h"
#include "cmd/changeagent/data/line_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static const char *name_of(const struct args *args)
{
    return strcmp(args->changes, "-") == 0 ? "stdin" : args->changes;
}

static int add_line(struct ca *ca, const struct args *args, struct put_changes *changes,
                    const struct line_reader *reader, struct span text, size_t *total)
{
    char wrong[DUMP_PARSE_WRONG_MAX];
    unsigned long long number = reader->number;
    if (changes->count == CHANGES_MAX)
        return args_usage(args, "%s line %llu: one put can have at most %d changes", name_of(args),
                          number, CHANGES_MAX);
    struct change_line *line = &changes->lines[changes->count];
    struct ca_change *change = &changes->at[changes->count++];
    const struct change_line_extras extras = {.message = args->message};
    if (!change_line_open(line, ca, text, &extras, change, wrong))
        return args_usage(args, "%s line %llu: %s; nothing was written", name_of(args), number,
                          wrong);
    *total += change->data.size; /* bounds the memory; the library checks the exact size */
    if (*total > change_limits_default.body_bytes_max)
        return args_usage(args, "%s line %llu: one put can have at most %u bytes", name_of(args),
                          number, change_limits_default.body_bytes_max);
    return EXIT_OK;
}

static int read_lines(struct ca *ca, const struct args *args, struct put_changes *changes, int fd)
{
    SCOPED(line_reader) reader = {.fd = fd, .size_max = CHANGE_LINE_MAX_BYTES};
    struct span line;
    size_t total = 0;
    int code = EXIT_OK;
    while (code == EXIT_OK)
        switch (line_reader_next(&reader, &line)) {
        case LINE_READER_LINE:
            line = dump_parse_trim(line);
            if (line.size > 0)
                code = add_line(ca, args, changes, &reader, line, &total);
            break;
        case LINE_READER_TOO_LONG:
            return args_usage(args, "%s line %llu has %llu bytes; a line can have at most %d",
                              name_of(args), (unsigned long long)reader.number,
                              (unsigned long long)reader.size, CHANGE_LINE_MAX_BYTES);
        case LINE_READER_WAIT:
            if (!line_reader_fill(&reader))
                return args_usage(args, "%s: %s", name_of(args), strerror(errno));
            break;
        case LINE_READER_END:
            return changes->count > 0 ? EXIT_OK
                                      : args_usage(args, "%s contains no changes", name_of(args));
        }
    return code;
}

int put_changes_read(struct ca *ca, const struct args *args, struct put_changes *changes)
{
    bool is_stdin = strcmp(args->changes, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(args->changes, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return args_usage(args, "%s: %s", args->changes, strerror(errno));
    changes->at = bytes_zeroed(CHANGES_MAX, sizeof *changes->at);
    changes->lines = bytes_zeroed(CHANGES_MAX, sizeof *changes->lines);
    int code = read_lines(ca, args, changes, fd);
    if (!is_stdin)
        close(fd);
    return code;
}

void put_changes_close(struct put_changes *changes)
{
    for (uint32_t i = 0; i < changes->count; i++)
        change_line_close(&changes->lines[i]);
    bytes_free(changes->lines);
    bytes_free(changes->at);
    *changes = (struct put_changes){0};
}
