#include "cmd/changeagent/data/put_terms.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/write_name.h"
#include "common/bytes.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "delivery/publish/prefix_batch.h"
#include "protocol/log/conditions.h"
#include "protocol/log/tag.h"
#include "protocol/log/ttl.h"

#include <stdlib.h>
#include <string.h>

/* Reads NAME=ID or NAME=CURSOR; the name may contain '='. Returns a copy of the name, which `terms`
 * owns, or NULL if the text has another form. */
static const char *split_condition(const char *given, struct put_terms *terms, uint64_t *id,
                                   uint64_t *history)
{
    struct condition condition;
    const char *equals = strrchr(given, '=');
    if (equals == NULL || equals == given ||
        !condition_parse_position(SPAN_TEXT(equals + 1), &condition))
        return NULL;
    *id = condition.id;
    *history = condition.history;
    char *name = string_copy(given);
    name[equals - given] = '\0';
    terms->texts[terms->text_count++] = name;
    return name;
}

static int read_condition(const struct args *args, const char *flag, const char *given,
                          struct put_terms *terms)
{
    struct ca_expect *expect = &terms->expect[terms->options.expect_count];
    bool is_tag = strcmp(flag, "--if-tag") == 0;
    const char *reason,
        *name = split_condition(given, terms, &expect->id,
                                &terms->expect_histories[terms->options.expect_count]);
    if (name == NULL)
        return args_usage(args,
                          "%s %s: write %s=ID, with the id or cursor of its newest change, or 0",
                          flag, given, is_tag ? "TAG" : "KEY");
    if (is_tag && !tag_check(SPAN_TEXT(name), &reason))
        return args_usage(args, "--if-tag %s: %s", name, reason);
    *(is_tag ? &expect->tag : &expect->key) = name;
    terms->options.expect_count++;
    return EXIT_OK;
}

static int read_prefixes(const struct args *args, struct put_terms *terms)
{
    terms->key_options.expect = terms->prefixes;
    for (uint32_t i = 0; i < args->if_prefixes.count; i++) {
        struct ca_expect_prefix *expect = &terms->prefixes[terms->key_options.expect_count++];
        expect->prefix = split_condition(args->if_prefixes.at[i], terms, &expect->id,
                                         &terms->prefix_histories[i]);
        if (expect->prefix == NULL)
            return args_usage(
                args,
                "--if-prefix %s: write PREFIX=ID, with the id or cursor at which you read the keys",
                args->if_prefixes.at[i]);
    }
    return EXIT_OK;
}

static int read_conditions(const struct args *args, const char *flag, const struct args_list *list,
                           struct put_terms *terms)
{
    int code = EXIT_OK;
    for (uint32_t i = 0; i < list->count && code == EXIT_OK; i++)
        code = read_condition(args, flag, list->at[i], terms);
    return code;
}

static int read_ack(const struct args *args, enum ca_ack *ack)
{
    static const struct {
        const char *name;
        enum ca_ack ack;
    } levels[] = {{"quorum", CA_ACK_QUORUM},
                  /* "leader" is treated as "quorum", because waiting for a quorum is no slower. */
                  {"leader", CA_ACK_QUORUM},
                  {"sent", CA_ACK_SENT},
                  {"all", CA_ACK_ALL}};
    for (size_t i = 0; i < COUNT_OF(levels) && args->ack != NULL; i++)
        if (strcmp(args->ack, levels[i].name) == 0) {
            *ack = levels[i].ack;
            return EXIT_OK;
        }
    return args->ack == NULL
               ? EXIT_OK
               : args_usage(args, "--ack takes sent, quorum or all, not '%s'", args->ack);
}

int put_terms_read_reply(const struct args *args, struct ca_put_options *options)
{
    enum { DEADLINE_MS_MAX = 60000, TIMEOUT_MS = 30000 };
    uint64_t timeout_ms = args->timeout_ms > 0 ? args->timeout_ms : TIMEOUT_MS;
    if (args->deadline_ms > DEADLINE_MS_MAX)
        return args_usage(args, "--deadline is %llu ms, but must be at most %d ms",
                          (unsigned long long)args->deadline_ms, DEADLINE_MS_MAX);
    if (args->deadline_ms >= timeout_ms)
        return args_usage(args,
                          "--deadline is %llu ms, but must be below --timeout, which is %llu ms",
                          (unsigned long long)args->deadline_ms, (unsigned long long)timeout_ms);
    options->deadline_ms = (uint32_t)args->deadline_ms;
    return read_ack(args, &options->ack);
}

int put_terms_read_ttl(const struct args *args, uint64_t *ttl_s)
{
    if (args->ttl == NULL || (duration_parse(args->ttl, ttl_s) && *ttl_s <= TTL_MAX_S))
        return EXIT_OK;
    return args_usage(args, "--ttl takes whole seconds from 1s to 3650d, such as 30s, not '%s'",
                      args->ttl);
}

int put_terms_read(const struct args *args, struct put_terms *terms)
{
    terms->options.expect = terms->expect;
    if (args->if_absent && (args->key == NULL || *args->key == '\0'))
        return args_usage(args, "--if-absent needs KEY or --key");
    if (args->ttl != NULL && args->changes == NULL && (args->key == NULL || args->removes))
        return args_usage(
            args, "--ttl needs a change that writes a key: give KEY or --key, and no --delete");
    if (args->if_absent)
        terms->expect[terms->options.expect_count++].key = args->key;
    int code = read_conditions(args, "--if-key", &args->if_keys, terms);
    if (code == EXIT_OK)
        code = read_conditions(args, "--if-tag", &args->if_tags, terms);
    if (code == EXIT_OK)
        code = read_prefixes(args, terms);
    if (code == EXIT_OK)
        code = put_terms_read_ttl(args, &terms->key_options.ttl_s);
    return code == EXIT_OK ? put_terms_read_reply(args, &terms->options) : code;
}

void put_terms_close(struct put_terms *terms)
{
    for (uint32_t i = 0; i < terms->text_count; i++)
        bytes_free(terms->texts[i]);
    *terms = (struct put_terms){0};
}

/* Storage for the `cursors` argument of ca_put_cursors, which reads only two fields of each cursor:
 * the change id, and the history id that changes with a restore. */
struct cursor_list {
    const char *at[1 + 3 * ARGS_LIST_MAX];
    char texts[1 + 3 * ARGS_LIST_MAX][CURSOR_TEXT_MAX];
};

/* Returns the position that condition `number` expects. Conditions are numbered from 0: first those
 * on keys and tags, then those on prefixes. */
static struct cursor cursor_of(const struct put_terms *terms, uint32_t number)
{
    uint32_t count = terms->options.expect_count;
    if (number < count)
        return (struct cursor){.history = terms->expect_histories[number],
                               .id = terms->expect[number].id};
    return (struct cursor){.history = terms->prefix_histories[number - count],
                           .id = terms->prefixes[number - count].id};
}

static const char *const *list_cursors(const struct put_terms *terms, struct cursor_list *list)
{
    for (uint32_t i = 0; i < terms->options.expect_count + terms->key_options.expect_count; i++) {
        const struct cursor cursor = cursor_of(terms, i);
        cursor_print(&cursor, list->texts[i]);
        list->at[i] = cursor.history != 0 ? list->texts[i] : NULL;
    }
    return list->at;
}

enum ca_code put_terms_begin(const struct put_terms *terms, struct ca *ca,
                             const struct ca_change *changes, size_t count, void *token)
{
    struct cursor_list cursors;
    return ca_put_begin_cursors(ca, NULL, &terms->options, &terms->key_options,
                                list_cursors(terms, &cursors), changes, count, token, NULL);
}

/* Returns true if the failed condition has a cursor, and a restore may have caused the failure.
 * This is inferred from `error->current`: after an ordinary conflict, it would differ from the
 * expected id (for a key), or be greater than that id (for a prefix). */
static bool is_of_other_history(const struct put_terms *terms, const struct ca_error *error)
{
    const struct cursor cursor = cursor_of(terms, error->unmet - 1);
    bool is_prefix = error->unmet > terms->options.expect_count;
    return cursor.history != 0 && error->current == (is_prefix ? 0 : cursor.id);
}

/* Returns the prefix condition that failed, or NULL if the error has another cause. */
static struct ca_expect_prefix *unmet_prefix(struct put_terms *terms, const struct ca_error *error)
{
    uint32_t count = terms->options.expect_count;
    bool is_prefix = error->code == CA_CONFLICT && error->unmet > count &&
                     error->unmet <= count + terms->key_options.expect_count;
    return is_prefix ? &terms->prefixes[error->unmet - count - 1] : NULL;
}

void put_terms_explain(const struct put_terms *terms, const struct ca_error *error)
{
    uint32_t count = terms->options.expect_count;
    if (error->code != CA_CONFLICT || error->unmet == 0 ||
        error->unmet > count + terms->key_options.expect_count)
        return;
    if (is_of_other_history(terms, error)) {
        print_stderr("the log does not contain the position of the cursor: the cluster was "
                     "restored after your read, or the cursor is from another cluster; read again, "
                     "and use the cursor of that read");
        return;
    }
    if (error->unmet > count) {
        const struct ca_expect_prefix *prefix = &terms->prefixes[error->unmet - count - 1];
        if (error->current <= prefix->id)
            print_stderr("the log has no change %llu; give the id at which you read the keys "
                         "under %s",
                         (unsigned long long)prefix->id, prefix->prefix);
        else
            print_stderr(
                "a key under %s has changed after change %llu, or the deletions since "
                "then are no longer known; read the keys again, and use the id of that read",
                prefix->prefix, (unsigned long long)prefix->id);
        return;
    }
    const struct ca_expect *expect = &terms->expect[error->unmet - 1];
    const char *kind = expect->key != NULL ? "key" : "tag";
    const char *name = expect->key != NULL ? expect->key : expect->tag;
    if (error->current == 0)
        print_stderr("the %s %s has no change", kind, name);
    else
        print_stderr("the newest change of the %s %s is %llu", kind, name,
                     (unsigned long long)error->current);
}

int put_terms_write(struct put_terms *terms, struct ca *ca, const struct ca_write *name,
                    const struct ca_change *changes, size_t count, struct ca_result *result)
{
    const struct ca_error *error = &result->error;
    struct cursor_list cursors;
    uint32_t attempts = 0;
    puts_waive_order(ca);
    while (ca_put_cursors(ca, name, &terms->options, &terms->key_options,
                          list_cursors(terms, &cursors), changes, count, result) != CA_OK) {
        struct ca_expect_prefix *unmet = unmet_prefix(terms, error);
        struct cursor base =
            unmet != NULL ? cursor_of(terms, error->unmet - 1) : (struct cursor){0};
        enum prefix_verdict verdict =
            unmet != NULL ? prefix_check_advance(ca, unmet->prefix, &base.id, base.history,
                                                 error->current, terms->needs)
                          : PREFIX_UNKNOWN;
        bool is_contended = terms->needs != NULL && ++attempts == PREFIX_ATTEMPTS_MAX;
        if (verdict == PREFIX_UNCHANGED && name == NULL && !is_contended) {
            unmet->id = base.id;
            continue;
        }
        int exit = args_fail(error);
        if (verdict == PREFIX_UNCHANGED && is_contended)
            print_stderr("locks under %s changed during every attempt; run the command again",
                         unmet->prefix);
        else if (verdict == PREFIX_UNCHANGED || verdict == PREFIX_FORGOTTEN)
            print_stderr("the cluster no longer has a record of the deletions after change %llu, "
                         "so it cannot confirm that %s is unchanged; read the keys again, and use "
                         "the id of that read",
                         (unsigned long long)unmet->id, unmet->prefix);
        else
            put_terms_explain(terms, error);
        write_name_explain(result);
        return exit;
    }
    return EXIT_OK;
}
