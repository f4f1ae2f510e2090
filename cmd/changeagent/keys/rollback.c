/* rollback.c - the verb rollback: restores the keys under a prefix to an earlier point, in one put.
 *
 * The put is encoded here, because keys and headers may contain a NUL that struct ca_change cannot
 * carry. */
#include "cmd/changeagent/data/point.h"
#include "cmd/changeagent/keys/print_difference.h"
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "cmd/changeagent/write_name.h"
#include "protocol/log/conditions.h"
#include "protocol/log/ttl.h"

#include <inttypes.h>
#include <strings.h>
#include <unistd.h>

struct rollback {
    const struct args *args;
    struct differences differences; /* from the current state to the earlier one */
    struct bytes changes;           /* encoded, as far as they fit into one put */
    uint64_t count, size;           /* of all changes */
    struct bytes body;
};

static struct span span_of(struct ca_bytes bytes)
{
    return SPAN(bytes.data, bytes.size);
}

/* ---- planning -------------------------------------------------------------------------------- */

static bool has_ttl(const struct ca_row *row)
{
    return row != NULL &&
           ttl_of(&(struct change){.key = span_of(row->key), .headers = span_of(row->headers)}) > 0;
}

static bool fits(const struct rollback *rollback)
{
    return rollback->count <= CHANGES_MAX && rollback->size <= change_limits_default.body_bytes_max;
}

/* A deletion inherits the tags of its key. Naming them would need permission to write them. */
static void add_change(struct rollback *rollback, const struct difference *difference)
{
    const struct ca_row *row = difference->to;
    struct change change = {.has_key = true, .key = difference->key, .removes = row == NULL};
    if (row != NULL) {
        for (uint32_t i = 0; i < row->tag_count; i++)
            change.tags.at[change.tags.count++] = span_of(row->tags[i]);
        change.type = row->type;
        change.ctype = span_of(row->ctype);
        change.headers = span_of(row->headers);
        change.data = span_of(row->data);
    }
    size_t before = rollback->changes.size;
    change_body_add(&rollback->changes, &change);
    rollback->size += rollback->changes.size - before;
    rollback->count++;
    if (!fits(rollback))
        bytes_clear(&rollback->changes);
}

/* Collects the changes, and shows them on `file`. */
static enum ca_code plan(struct rollback *rollback, FILE *file)
{
    struct differences *differences = &rollback->differences;
    struct difference difference;
    enum ca_code code = differences_find_head(differences->ca, &differences->from.point);
    while (code == CA_OK && (code = differences_next(differences, &difference)) == CA_OK) {
        if (has_ttl(difference.from) || has_ttl(difference.to)) {
            print_stderr("rollback: skipping a key with a TTL: %.*s", (int)difference.key.size,
                         (const char *)difference.key.data);
            continue;
        }
        add_change(rollback, &difference);
        if (fits(rollback))
            print_difference(file, &difference, rollback->args->output);
    }
    return code == CA_AGAIN ? CA_OK : code;
}

static void encode_body(struct rollback *rollback)
{
    SCOPED(bytes) expect = {0};
    const struct condition unchanged = {.is_prefix = true,
                                        .name = SPAN_TEXT(rollback->differences.prefix),
                                        .id = rollback->differences.from.point.id};
    conditions_encode_begin(&expect, 1);
    conditions_encode(&expect, &unchanged);
    const struct change_terms terms = {.expect = bytes_span(&expect)};
    change_body_begin_on(&rollback->body, &terms, (uint32_t)rollback->count);
    rollback->size += rollback->body.size;
    bytes_append_span(&rollback->body, bytes_span(&rollback->changes));
}

/* ---- writing --------------------------------------------------------------------------------- */

static bool is_confirmed(const struct rollback *rollback)
{
    char answer[16];
    fprintf(stderr, "Roll back %" PRIu64 " key%s to change %" PRIu64 "? [y/N] ", rollback->count,
            rollback->count == 1 ? "" : "s", rollback->differences.to.point.id);
    return fgets(answer, sizeof answer, stdin) != NULL &&
           (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
}

static int write_body(const struct rollback *rollback)
{
    struct ca *ca = rollback->differences.ca;
    struct ca_result result;
    const struct ca_bytes body = {rollback->body.data, rollback->body.size};
    if (ca_put_body(ca, NULL, body, NULL, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    while (ca_next(ca, &result) != CA_OK)
        ca_poll(ca, 1000);
    if (result.error.code == CA_OK) {
        print_put(&result, rollback->args->output == OUTPUT_TABLE ? OUTPUT_TABLE : OUTPUT_NDJSON);
        return EXIT_OK;
    }
    int exit = args_fail(&result.error);
    if (result.error.code == CA_CONFLICT)
        print_stderr("rollback: nothing was written, because a key under %s changed after the diff "
                     "was read; run the command again",
                     rollback->differences.prefix);
    if (result.error.code == CA_OPEN) {
        char name[WRITE_NAME_MAX];
        write_name_print(&result.write, name);
        print_stderr("rollback: to learn whether it was written: changeagent write outcome %s",
                     name);
    }
    return exit;
}

static int roll_back(struct rollback *rollback)
{
    const struct args *args = rollback->args;
    bool asks = !args->dry_run && !args->assume_yes;
    /* A user who is asked must see the diff, even if stdout is redirected. */
    if (plan(rollback, asks && !isatty(STDOUT_FILENO) ? stderr : stdout) != CA_OK)
        return args_fail(ca_last_error(rollback->differences.ca));
    if (!print_flush())
        return EXIT_SYSTEM;
    if (rollback->count == 0) {
        print_stderr("rollback: there is nothing to restore");
        return EXIT_OK;
    }
    encode_body(rollback);
    if (!fits(rollback)) {
        print_stderr("rollback: nothing was written, because it needs %" PRIu64 " changes and "
                     "%" PRIu64 " bytes, and one put has at most %d changes and %u bytes; roll "
                     "back longer prefixes one at a time",
                     rollback->count, rollback->size, CHANGES_MAX,
                     change_limits_default.body_bytes_max);
        return EXIT_REFUSED;
    }
    if (asks && !is_confirmed(rollback)) {
        print_stderr("rollback: canceled; nothing was written");
        return EXIT_REFUSED;
    }
    return args->dry_run ? EXIT_OK : write_body(rollback);
}

/* ---- the verb -------------------------------------------------------------------------------- */

static int check_arguments(const struct args *args)
{
    const char *prefix = args->words[0];
    if (*prefix == '\0')
        return args_usage(args, "the prefix is empty");
    if (args->to_point == NULL)
        return args_usage(args, "--to is missing: give a change id or a time, such as -1d");
    if (!args->dry_run && !args->assume_yes && !isatty(STDIN_FILENO))
        return args_usage(args, "cannot ask for confirmation, because stdin is not a terminal; "
                                "give --yes, or --dry-run to see the diff");
    if (prefix[strlen(prefix) - 1] != '/')
        print_stderr("rollback: warning: the prefix does not end in /, so it covers every key that "
                     "begins with %s",
                     prefix);
    return EXIT_OK;
}

static void rollback_close(struct rollback *rollback)
{
    differences_close(&rollback->differences);
    ca_close(rollback->differences.ca);
    bytes_close(&rollback->changes);
    bytes_close(&rollback->body);
}

int verb_rollback(const struct args *args)
{
    SCOPED(rollback) rollback = {.args = args, .differences.prefix = args->words[0]};
    struct args linearizable = *args;
    linearizable.linearizable = true;
    if (check_arguments(args) != EXIT_OK ||
        !point_read(args, "--to", args->to_point, &rollback.differences.to.point) ||
        args_open(&linearizable, NULL, &rollback.differences.ca) != CA_OK)
        return EXIT_USAGE;
    int exit = roll_back(&rollback);
    return print_flush() ? exit : EXIT_SYSTEM;
}
