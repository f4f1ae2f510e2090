/* diff.c - the `diff` command: shows how the keys under a prefix differ between two points in the
 * log. */
#include "cmd/changeagent/point.h"
#include "cmd/changeagent/keys/print_difference.h"
#include "cmd/changeagent/keys/version_note.h"
#include "cmd/changeagent/verbs.h"
#include "common/err.h"

static enum ca_code print_all(struct differences *differences, const struct args *args)
{
    SCOPED(difference_printer)
    printer = {.file = stdout, .output = args->output, .flags = args->diff};
    struct difference difference;
    enum ca_code code = CA_OK;
    if (args->to_point == NULL)
        code = differences_find_head(differences->ca, &differences->to.point);
    while (code == CA_OK && !ferror(stdout)) {
        code = differences_next(differences, &difference);
        if (code == CA_OK)
            print_difference(&printer, &difference, false);
    }
    if (code != CA_AGAIN)
        return code;
    print_difference_totals(&printer);
    if (!differences->is_key) {
        version_note_inside(differences, differences->from.point.id, false);
        version_note_inside(differences, differences->to.point.id, false);
    }
    return CA_OK;
}

int verb_diff(const struct args *args)
{
    struct differences differences = {.prefix = args->key != NULL ? args->key : args->words[0],
                                      .is_key = args->key != NULL};
    const struct ca_options options = {.linearizable = args->to_point == NULL};
    if (args->key != NULL && args->word_count > 0)
        return args_usage(args, "give either a prefix or --key, not both");
    if (args->from_point == NULL)
        return args_usage(args, "--from is missing: give a change id or a time, such as -1d");
    if (!point_read(args, "--from", args->from_point, &differences.from.point) ||
        !point_read(args, "--to", args->to_point, &differences.to.point) ||
        args_open(args, &options, &differences.ca) != CA_OK)
        return EXIT_USAGE;
    enum ca_code code = print_all(&differences, args);
    int exit = code == CA_OK ? EXIT_OK : args_fail(ca_last_error(differences.ca));
    differences_close(&differences);
    return args_finish(differences.ca, exit);
}
