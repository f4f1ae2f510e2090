/* version.c - the `version` command. */
#include "common/version.h"

#include "cmd/changeagent/print.h"
#include "cmd/changeagent/verbs.h"
#include "common/json_out.h"

#include <stdio.h>

int verb_version(const struct args *args)
{
    struct json_out json = {0};
    if (args->output == OUTPUT_TABLE) {
        printf("changeagent %s\n", version_text);
    } else {
        json_out_begin(&json, NULL, '{');
        json_out_string(&json, "version", version_text);
        json_out_end(&json, '}');
        json_out_print(&json);
    }
    return print_flush() ? EXIT_OK : EXIT_SYSTEM;
}
