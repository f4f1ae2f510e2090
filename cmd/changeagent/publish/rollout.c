/* rollout.c - the `rollout` command: shows which consumers have applied a given change. */
#include "client/private.h"
#include "cmd/changeagent/point.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/publish/rollout_wait.h"
#include "cmd/changeagent/verbs.h"
#include "common/err.h"
#include "delivery/diff/put_history.h"
#include "protocol/log/key_filter.h"

static bool read_point(const struct args *args, struct ca_point *point)
{
    if (!point_read(args, "ID", args->words[0], point))
        return false;
    return point->id != 0 || point->time != 0 ||
           ARGS_REJECT(args, "ID must be the id of a change, such as 17, not '%s'", args->words[0]);
}

static int find_change_at(struct ca *ca, const struct args *args, struct ca_point point,
                          uint64_t *change)
{
    int exit = point_resolve(ca, &point);
    if (exit == EXIT_OK && point.id == 0)
        return args_usage(args, "the log has no change before %s", args->words[0]);
    *change = point.id;
    return exit;
}

static int find_last_change(struct ca *ca, const char *prefix, uint64_t *change)
{
    SCOPED(put_history) history = {.ca = ca, .prefix = prefix};
    struct put_summary put;
    if (put_history_next(&history, &put) != CA_OK)
        return args_fail(ca_last_error(ca));
    /* If the changes were trimmed from the log, get the newest id from the current keys. */
    const struct key_filter keys = {SPAN_TEXT(prefix), true};
    struct newest_change newest;
    if (put.count == 0 && newest_change_find(ca, &keys, NULL, &newest) == CA_OK)
        put.last_id = newest.id;
    if (put.last_id == 0) {
        print_stderr("rollout: the log has no change under %s; check the prefix, or if its changes "
                     "were trimmed, run: changeagent rollout now %s",
                     prefix, prefix);
        return EXIT_NOT_FOUND;
    }
    *change = put.last_id;
    return EXIT_OK;
}

int verb_rollout(const struct args *args)
{
    bool has_point =
        args->word_count > 1 || !span_ends_with(SPAN_TEXT(args->words[0]), SPAN_TEXT("/"));
    bool has_prefix = args->word_count > 1 || !has_point;
    struct rollout_wait wait = {.prefix = has_prefix ? args->words[args->word_count - 1]
                                                     : args->rollout.prefix};
    struct ca_point point = {0};
    const struct ca_options options = {.linearizable = true};
    struct ca *ca;
    if (has_prefix && args->rollout.prefix != NULL)
        return args_usage(args, "give either PREFIX or --prefix, not both");
    if ((has_point && !read_point(args, &point)) ||
        !rollout_wait_read_flags(&wait, args, &args->rollout) ||
        args_open(args, &options, &ca) != CA_OK)
        return EXIT_USAGE;
    int exit = has_point ? find_change_at(ca, args, point, &wait.change)
                         : find_last_change(ca, wait.prefix, &wait.change);
    return args_finish(ca,
                       exit == EXIT_OK ? rollout_wait_run(&wait, ca, stdout, args->output) : exit);
}
