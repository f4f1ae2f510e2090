#include "cmd/changeagent/data/put_lines.h"

#include "cmd/changeagent/data/line_reader.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/write_name.h"
#include "protocol/log/change.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

struct put_lines {
    struct ca *ca;
    const struct put_terms *terms;
    enum output output;
    uint64_t failed;
    int exit_code; /* the exit code of the first failure */
};

static void fail(struct put_lines *put, int exit_code)
{
    put->exit_code = put->failed++ == 0 ? exit_code : put->exit_code;
}

static void fail_line(struct put_lines *put, uint64_t line, const struct ca_error *error)
{
    print_stderr("line %llu: %s: %s: %s", (unsigned long long)line, ca_code_name(error->code),
                 error->name, error->detail);
    fail(put, args_exit_code(error->code));
}

static void fail_result(struct put_lines *put, const struct ca_result *result)
{
    fail_line(put, (uint64_t)(uintptr_t)result->token, &result->error);
    put_terms_explain(put->terms, &result->error);
    write_name_explain(result);
}

/* Polls the client, waiting up to `wait_ms` for activity, and prints the results of finished
 * puts. */
static void serve(struct put_lines *put, uint32_t wait_ms)
{
    struct ca_result result;
    while (ca_poll(put->ca, wait_ms) > 0)
        wait_ms = 0;
    while (ca_next(put->ca, &result) == CA_OK)
        if (result.error.code == CA_OK)
            print_put(&result, put->output);
        else
            fail_result(put, &result);
}

/* Waits until `fd` is readable. Meanwhile, keeps sending pending puts and printing their
 * results. */
static void wait_for_input(struct put_lines *put, int fd)
{
    struct pollfd polls[] = {{.fd = fd, .events = POLLIN}, {.events = POLLIN}};
    while (polls[0].revents == 0) {
        serve(put, 0);
        (void)print_flush();
        uint32_t wait_ms = ca_wait_ms(put->ca);
        polls[1].fd = ca_fd(put->ca);
        poll(polls, 2, wait_ms < 1000 ? (int)wait_ms : 1000);
    }
}

static void put_line(struct put_lines *put, struct ca_change *change, uint64_t line,
                     struct span data)
{
    enum ca_code code;
    void *token = (void *)(uintptr_t)line;
    change->data = (struct ca_bytes){data.data, data.size};
    while ((code = put_terms_begin(put->terms, put->ca, change, 1, token)) == CA_AGAIN)
        serve(put, 1000);
    if (code != CA_OK)
        fail_line(put, line, ca_last_error(put->ca));
    serve(put, 0);
}

/* Without a byte-order mark, UTF-16 is recognized by the zero byte beside each LF. */
static bool looks_like_utf16(struct span line, bool is_first)
{
    return (line.size > 0 && (line.data[0] == 0 || line.data[line.size - 1] == 0)) ||
           (is_first && (span_starts_with(line, SPAN_TEXT("\xff\xfe")) ||
                         span_starts_with(line, SPAN_TEXT("\xfe\xff"))));
}

/* Warns and returns true if the input is probably not split as intended. This is not an error,
 * because a line may contain any bytes. */
static bool warn_of_format(struct span line, bool is_first)
{
    if (looks_like_utf16(line, is_first))
        print_stderr("put: warning: the input looks like UTF-16, but is split and written as "
                     "bytes; convert it with `iconv -f UTF-16 -t UTF-8`");
    else if (is_first && memchr(line.data, '\r', line.size) != NULL &&
             memchr(line.data, 0, line.size) == NULL)
        print_stderr("put: warning: the first line contains CR, but only LF or CR LF ends a line; "
                     "convert the input with `tr '\\r' '\\n'`");
    else
        return false;
    return true;
}

static void put_all(struct put_lines *put, struct line_reader *reader, struct ca_change *change)
{
    for (bool has_warned = false;;) {
        struct span line;
        switch (line_reader_next(reader, &line)) {
        case LINE_READER_LINE:
            has_warned = has_warned || warn_of_format(line, reader->number == 1);
            put_line(put, change, reader->number, line);
            break;
        case LINE_READER_TOO_LONG:
            print_stderr("line %llu has %llu bytes; a change can have at most %zu",
                         (unsigned long long)reader->number, (unsigned long long)reader->size,
                         reader->size_max);
            fail(put, EXIT_USAGE);
            break;
        case LINE_READER_WAIT:
            wait_for_input(put, reader->fd);
            if (line_reader_fill(reader))
                break;
            print_stderr("put: the lines cannot be read: %s", strerror(errno));
            fail(put, EXIT_SYSTEM);
            return;
        case LINE_READER_END:
            return;
        }
    }
}

int put_lines(struct ca *ca, const struct args *args, struct ca_change *change,
              const struct put_terms *terms, int fd)
{
    struct put_lines put = {.ca = ca,
                            .terms = terms,
                            .output = args->output == OUTPUT_JSON ? OUTPUT_NDJSON : args->output};
    SCOPED(line_reader)
    reader = {.fd = fd, .size_max = change_limits_default.change_bytes_max};
    put_all(&put, &reader, change);
    while (ca_outstanding(ca) > 0)
        serve(&put, 1000);
    if (put.failed > 0)
        print_stderr("%llu of %llu lines failed", (unsigned long long)put.failed,
                     (unsigned long long)reader.number);
    return print_flush() ? put.exit_code : EXIT_SYSTEM;
}
