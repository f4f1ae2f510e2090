/* import.c - the `import` command: writes each line of a file as a new change, in order and exactly
 * once. */
#include "cmd/changeagent/data/change_line.h"
#include "cmd/changeagent/data/import_input.h"
#include "cmd/changeagent/data/import_resume.h"
#include "cmd/changeagent/data/line_reader.h"
#include "cmd/changeagent/data/put_headers.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "client/private.h"
#include "common/digest.h"
#include "common/progress.h"
#include "common/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The maximum total size of the changes in one put. It leaves room for the put's own overhead below
 * the cluster's limit. */
enum { BODY_BYTES = (4 << 20) - 4096 };

struct import {
    const struct args *args;
    const char *path; /* the name of the input in messages */
    struct import_input input;
    struct ca *ca;
    struct line_reader reader;
    struct span held; /* a line that did not fit into the previous put, or empty */
    struct import_state state;
    struct change_line_extras extras;
    struct ca_change changes[CHANGES_MAX];
    struct change_line lines[CHANGES_MAX];
    uint32_t count;
    size_t bytes;
    uint64_t line_count; /* the number of the last non-empty line */
};

typedef unsigned long long number;

/* ---- lines ----------------------------------------------------------------------------------- */

/* Sets `line` to the next non-empty line, which is valid until the next call, or to an empty span
 * at the end of the input. Returns EXIT_OK, or an exit code after reporting an error. */
static int next_line(struct import *import, struct span *line)
{
    *line = import->held;
    import->held = (struct span){0};
    while (line->size == 0)
        switch (line_reader_next(&import->reader, line)) {
        case LINE_READER_LINE:
            *line = dump_parse_trim(*line);
            break;
        case LINE_READER_TOO_LONG:
            return args_usage(
                import->args,
                "%s line %llu has %llu bytes, and the limit is %d; write one change per line",
                import->path, (number)import->reader.number, (number)import->reader.size,
                CHANGE_LINE_MAX_BYTES);
        case LINE_READER_WAIT:
            if (!line_reader_fill(&import->reader))
                return args_usage(import->args, "%s: %s", import->path, strerror(errno));
            break;
        case LINE_READER_END:
            *line = (struct span){0};
            return EXIT_OK;
        }
    return EXIT_OK;
}

static bool rewind_file(struct import *import)
{
    int fd = import->reader.fd;
    line_reader_close(&import->reader);
    import->reader = (struct line_reader){.fd = fd, .size_max = CHANGE_LINE_MAX_BYTES};
    return lseek(fd, 0, SEEK_SET) == 0;
}

/* Parses a line into the next slot of the batch. */
static int parse_line(struct import *import, struct span text)
{
    char wrong[DUMP_PARSE_WRONG_MAX];
    struct change_line *line = &import->lines[import->count];
    if (change_line_open(line, import->ca, text, &import->extras, &import->changes[import->count],
                         wrong))
        return EXIT_OK;
    change_line_close(line);
    if (memchr(text.data, '\0', text.size) != NULL)
        snprintf(wrong, sizeof wrong,
                 "it has a zero byte; if it is UTF-16, convert it with `iconv -f UTF-16 -t UTF-8`");
    return args_usage(import->args, "%s line %llu: %s; nothing was written", import->path,
                      (number)import->reader.number, wrong);
}

/* Reads the whole file before anything is written, and stores its digest in `text`. The lines are
 * validated only if `parse` is true; for a file that an earlier import has validated, comparing the
 * digest is enough. */
static int check_file(struct import *import, bool parse, char text[2 * DIGEST_SIZE + 1])
{
    struct digest digest;
    struct progress progress = {0};
    struct digest_state state;
    struct span line;
    int code = EXIT_OK;
    digest_begin(&state, DIGEST_SIZE);
    for (uint32_t i = 0; i < import->extras.tag_count; i++)
        digest_add(&state, SPAN(import->extras.tags[i], strlen(import->extras.tags[i]) + 1));
    while (code == EXIT_OK && (code = next_line(import, &line)) == EXIT_OK && line.size > 0) {
        digest_add(&state, line);
        digest_add(&state, SPAN("\n", 1));
        code = parse ? parse_line(import, line) : EXIT_OK;
        if (parse && code == EXIT_OK)
            change_line_close(&import->lines[0]);
        import->line_count = import->reader.number;
        progress_show(&progress, import->line_count, 0, "lines checked");
    }
    progress_wipe(&progress);
    digest_end(&state, &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, text);
    return code;
}

/* ---- puts ------------------------------------------------------------------------------------ */

static void close_batch(struct import *import)
{
    for (uint32_t i = 0; i < import->count; i++)
        change_line_close(&import->lines[i]);
    import->count = 0;
    import->bytes = 0;
}

/* Reads the changes of the next put, up to line `to`. If `to` is 0, reads as many as fit. */
static int read_batch(struct import *import, uint64_t to, uint64_t *last)
{
    struct span line;
    while (import->count < CHANGES_MAX && (to == 0 || *last < to)) {
        int code = next_line(import, &line);
        if (code != EXIT_OK || line.size == 0)
            return code;
        if (import->reader.number <= import->state.line)
            continue; /* an earlier run has written this line */
        code = parse_line(import, line);
        if (code != EXIT_OK)
            return code;
        size_t size = import->lines[import->count].size;
        if (import->count > 0 && import->bytes + size > BODY_BYTES) {
            change_line_close(&import->lines[import->count]);
            import->held = line;
            return EXIT_OK;
        }
        import->bytes += size;
        import->count++;
        *last = import->reader.number;
    }
    return EXIT_OK;
}

static int save(const struct import *import)
{
    if (import_state_save(&import->state) == ERR_NONE)
        return EXIT_OK;
    print_stderr("import: %s: %s", import->state.path, strerror(errno));
    return EXIT_SYSTEM;
}

/* Returns true if the error means that this attempt was rejected. This checks the error's name, not
 * its code. A put with an explicit write id may already have been sent by an earlier call, so the
 * library sets the code to "outcome unknown" even for a rejection. */
static bool is_rejection(const struct ca_error *error)
{
    enum err err = err_by_name(error->name, strlen(error->name));
    return err == ERR_REJECTED || err == ERR_DENIED || err == ERR_LIMIT;
}

/* Reports the lines of the put that failed, and how to continue. `is_new` is true if no earlier
 * import has sent these lines. */
static int explain(const struct import *import, const struct ca_error *error, bool is_new)
{
    const struct import_state *state = &import->state;
    number first = state->line + 1, last = state->to;
    int code = args_fail(error);
    print_stderr("import: %llu changes of %s are written, up to line %llu", (number)state->changes,
                 import->path, (number)state->line);
    bool can_resume = state->fd > 0 && strcmp(error->name, err_name(ERR_OUTCOME_EXPIRED)) != 0;
    bool is_rejected = code == EXIT_REFUSED || (is_new && is_rejection(error));
    if (code == EXIT_OPEN && !is_rejected && !can_resume)
        print_stderr("import: it is unknown whether lines %llu to %llu were written; look for them "
                     "in the log, then import the missing lines from a separate file",
                     first, last);
    else if (is_rejected && last > 0)
        print_stderr("import: lines %llu to %llu were rejected together; %scorrect the lines from "
                     "%llu on and import them from a separate file",
                     first, last, can_resume ? "fix the cause and run the same command, or " : "",
                     first);
    else if (can_resume)
        print_stderr("import: run the same command again to continue");
    else
        print_stderr("import: to continue, import the lines from %llu on", first);
    return code;
}

/* Writes the changes of the batch, whose last line is `last`, as one put. */
static int send_batch(struct import *import, uint64_t last)
{
    struct import_state *state = &import->state;
    struct ca_result result;
    bool is_new = state->to == 0;
    if (is_new) {
        if (ca_write_new(import->ca, &state->write) != CA_OK)
            return explain(import, ca_last_error(import->ca), is_new);
        state->to = last;
        int code = save(import);
        if (code != EXIT_OK)
            return code;
    }
    puts_waive_order(import->ca);
    if (ca_put_named(import->ca, &state->write, import->changes, import->count, &result) != CA_OK) {
        /* If a new write id was sent only once, the rejection is final: no other attempt could
         * still succeed. */
        if (is_new && result.attempts == 1 &&
            strcmp(result.error.name, err_name(ERR_REJECTED)) == 0)
            result.error.code = CA_REFUSED;
        return explain(import, &result.error, is_new);
    }
    state->changes += import->count;
    state->line = last;
    state->to = 0;
    return EXIT_OK;
}

static int write_all(struct import *import)
{
    struct import_state *state = &import->state;
    struct progress progress = {0};
    int code = EXIT_OK;
    while (code == EXIT_OK) {
        uint64_t last = 0;
        code = read_batch(import, state->to, &last);
        if (code == EXIT_OK && import->count == 0)
            break;
        if (code == EXIT_OK)
            code = send_batch(import, last);
        close_batch(import);
        progress_show(&progress, state->line, import->line_count, "lines");
    }
    progress_wipe(&progress);
    state->done = code == EXIT_OK;
    return code == EXIT_OK ? save(import) : code;
}

/* ---- the verb -------------------------------------------------------------------------------- */

static int dry_run(struct import *import)
{
    char digest[2 * DIGEST_SIZE + 1];
    int code = check_file(import, true, digest);
    if (code == EXIT_OK)
        print_stderr("import: %s can be imported; nothing was written", import->path);
    return code;
}

/* Writes the path of the state file, or an empty string if the progress is not recorded. */
static void state_path(const struct import *import, char path[PATH_MAX + 8])
{
    *path = '\0';
    if (import->args->import_state != NULL)
        snprintf(path, PATH_MAX + 8, "%s", import->args->import_state);
    else if (!import->input.is_stream)
        snprintf(path, PATH_MAX + 8, "%s.import", import->path);
}

static int run(struct import *import)
{
    char digest[2 * DIGEST_SIZE + 1], path[PATH_MAX + 8];
    state_path(import, path);
    struct stat info;
    bool was_checked = stat(path, &info) == 0 && info.st_size > 0;
    int code = check_file(import, !was_checked, digest);
    if (code != EXIT_OK)
        return code;
    if (import->line_count == 0 && import->input.is_stream) {
        print_stderr("import: %s is empty; check the command that writes it", import->path);
        return EXIT_REFUSED; /* fail the pipeline, because the producer may have failed */
    }
    if (import->line_count == 0 && !was_checked) {
        print_stderr("import: warning: %s is empty; 0 changes imported", import->path);
        return EXIT_OK;
    }
    struct import_resume resume = {.input = import->path, .path = path, .digest = digest};
    code = import_resume_open(&resume, import->ca, &import->state);
    if (code != EXIT_OK || import->state.done)
        return code;
    /* Validation was skipped above because a state file exists. If the import turns out to be new
     * for this cluster, validate now: the state file may be from an import of different contents
     * into another cluster. */
    if (resume.is_new && was_checked)
        code = rewind_file(import) ? check_file(import, true, digest) : EXIT_SYSTEM;
    if (code == EXIT_OK && !rewind_file(import))
        return args_usage(import->args, "%s: %s", import->path, strerror(errno));
    if (code == EXIT_OK && resume.is_new)
        code = import_resume_begin(&resume, &import->state);
    if (code == EXIT_OK)
        code = write_all(import);
    if (code == EXIT_OK)
        print_stderr("%llu changes imported", (number)import->state.changes);
    return code;
}

static void import_close(struct import *import)
{
    close_batch(import);
    line_reader_close(&import->reader);
    import_input_close(&import->input);
    import_state_close(&import->state);
    ca_close(import->ca);
    bytes_free(import);
}

int verb_import(const struct args *args)
{
    if (!put_headers_check_message(args, args->message))
        return EXIT_USAGE;
    struct import *import = bytes_zeroed(1, sizeof *import);
    import->args = args;
    import->path = strcmp(args->words[0], "-") == 0 ? "stdin" : args->words[0];
    import->extras = (struct change_line_extras){args->tags.at, args->tags.count, args->message};
    int code = import_input_open(&import->input, args, args->words[0]);
    import->reader =
        (struct line_reader){.fd = import->input.fd, .size_max = CHANGE_LINE_MAX_BYTES};
    if (code == EXIT_OK && args_open(args, NULL, &import->ca) != CA_OK)
        code = EXIT_USAGE;
    if (code == EXIT_OK)
        code = args->dry_run ? dry_run(import) : run(import);
    import_close(import);
    return code;
}
