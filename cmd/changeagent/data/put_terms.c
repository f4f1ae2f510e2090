#include "cmd/changeagent/data/put_terms.h"

#include "cmd/changeagent/print_text.h"
#include "common/bytes.h"
#include "common/text.h"
#include "protocol/log/tag.h"

#include <stdlib.h>
#include <string.h>

/* Reads NAME=ID; the name itself may contain '='. */
static int read_condition(const struct args *args, const char *flag, const char *given,
                          struct put_terms *terms)
{
    struct ca_expect *expect = &terms->expect[terms->options.expect_count];
    bool is_tag = strcmp(flag, "--if-tag") == 0;
    const char *reason, *equals = strrchr(given, '=');
    if (equals == NULL || equals == given || !parse_u64(SPAN_TEXT(equals + 1), &expect->id))
        return args_usage(args, "%s %s: write %s=ID, with the id of its newest change, or 0", flag,
                          given, is_tag ? "TAG" : "KEY");
    char *name = string_copy(given);
    name[equals - given] = '\0';
    terms->texts[terms->text_count++] = name;
    if (is_tag && !tag_check(SPAN_TEXT(name), &reason))
        return args_usage(args, "--if-tag %s: %s", name, reason);
    *(is_tag ? &expect->tag : &expect->key) = name;
    terms->options.expect_count++;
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
                  {"leader", CA_ACK_QUORUM}, /* which takes no longer */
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
        return args_usage(args, "--deadline %llu: at most %d ms",
                          (unsigned long long)args->deadline_ms, DEADLINE_MS_MAX);
    if (args->deadline_ms >= timeout_ms)
        return args_usage(args, "--deadline %llu must be below --timeout, which is %llu",
                          (unsigned long long)args->deadline_ms, (unsigned long long)timeout_ms);
    options->deadline_ms = (uint32_t)args->deadline_ms;
    return read_ack(args, &options->ack);
}

int put_terms_read(const struct args *args, struct put_terms *terms)
{
    terms->options.expect = terms->expect;
    if (args->if_absent && (args->key == NULL || *args->key == '\0'))
        return args_usage(args, "--if-absent is about a key: give --key, too");
    if (args->if_absent)
        terms->expect[terms->options.expect_count++].key = args->key;
    int code = read_conditions(args, "--if-key", &args->if_keys, terms);
    if (code == EXIT_OK)
        code = read_conditions(args, "--if-tag", &args->if_tags, terms);
    return code == EXIT_OK ? put_terms_read_reply(args, &terms->options) : code;
}

void put_terms_close(struct put_terms *terms)
{
    for (uint32_t i = 0; i < terms->text_count; i++)
        bytes_free(terms->texts[i]);
    *terms = (struct put_terms){0};
}

void put_terms_explain(const struct put_terms *terms, const struct ca_error *error)
{
    if (error->code != CA_CONFLICT || error->unmet == 0 ||
        error->unmet > terms->options.expect_count)
        return;
    const struct ca_expect *expect = &terms->expect[error->unmet - 1];
    const char *kind = expect->key != NULL ? "key" : "tag";
    const char *name = expect->key != NULL ? expect->key : expect->tag;
    if (error->current == 0)
        print_stderr("the %s %s has no change", kind, name);
    else
        print_stderr("the newest change of the %s %s is %llu", kind, name,
                     (unsigned long long)error->current);
}
