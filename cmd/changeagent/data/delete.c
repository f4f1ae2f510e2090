/* delete.c - the verb delete: deletes keys, all of them in one put. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/data/put_headers.h"
#include "cmd/changeagent/verbs.h"
#include "cmd/changeagent/write_name.h"

static int delete_keys(const struct args *args, const struct ca_change *template)
{
    struct ca_change changes[ARGS_WORDS_MAX];
    struct ca_result result;
    struct ca *ca;
    for (uint32_t i = 0; i < args->word_count; i++) {
        changes[i] = *template;
        changes[i].key = args->words[i];
    }
    if (args_open(args, NULL, &ca) != CA_OK)
        return EXIT_USAGE;
    int exit = EXIT_OK;
    if (ca_put(ca, changes, args->word_count, &result) == CA_OK) {
        print_put(&result, args->output);
    } else {
        exit = args_fail(&result.error);
        write_name_explain(&result);
    }
    ca_close(ca);
    return print_flush() ? exit : EXIT_SYSTEM;
}

int verb_delete(const struct args *args)
{
    struct put_headers headers = {0};
    struct ca_change template = {
        .removes = true, .tags = args->tags.at, .tag_count = args->tags.count};
    int exit = put_headers_read(args, &headers, &template);
    if (exit == EXIT_OK)
        exit = delete_keys(args, &template);
    put_headers_close(&headers);
    return exit;
}
