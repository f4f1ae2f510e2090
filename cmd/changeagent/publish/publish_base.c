/* publish_base.c - `publish --base`, which refuses to overwrite what has changed since then. */
#include "cmd/changeagent/publish/publish.h"

#include "cmd/changeagent/point.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "common/text.h"
#include "common/time_parse.h"

#include <inttypes.h>

bool publish_base_parse(struct publish *publish)
{
    const char *text = publish->flags->base;
    char wrong[TIME_PARSE_WRONG_MAX];
    if (text == NULL || parse_u64(SPAN_TEXT(text), &publish->base.id) ||
        (cursor_parse(SPAN_TEXT(text), &publish->base) == ERR_NONE && publish->base.history != 0) ||
        point_parse_time(publish->args, text, &publish->base_ns, wrong))
        return true;
    return ARGS_REJECT(publish->args,
                       "--base takes a cursor, the id of a change or a time, not '%s'", text);
}

/* Converts a --base time to a change id. The id is capped at `target.id`, the change at which the
 * prefix is read. Later changes are still detected, because the put is conditional on the prefix
 * being unchanged since `target.id`. */
static int find_base(struct publish *publish)
{
    struct ca_point point = {.time = publish->base_ns};
    int exit = point_resolve(publish->target.ca, &point);
    publish->base = (struct cursor){.id = min_u64(point.id, publish->target.id)};
    return exit;
}

int publish_base_report_change(const struct publish *publish, uint64_t id, bool removes,
                               struct span key)
{
    print_stderr("publish: nothing was written, because change %" PRIu64
                 " %s %.*s after --base %" PRIu64 "; see: changeagent diff %s --from %" PRIu64,
                 id, removes ? "deleted" : "wrote", (int)key.size, (const char *)key.data,
                 publish->base.id, publish->prefix, publish->base.id);
    return EXIT_CONFLICT;
}

static int report_unusable_base(const struct publish *publish, const char *reason)
{
    print_stderr("publish: nothing was written, because %s", reason);
    print_stderr("publish: review the diff with --dry-run, and then publish, both with --base %s",
                 publish->target.cursor);
    return EXIT_CONFLICT;
}

/* Checks that the prefix has not changed between --base and `target.id`. Later changes need no
 * check here, because the put is conditional on the prefix being unchanged since `target.id`. */
static int check_unchanged(struct publish *publish)
{
    struct cursor head = {0}, base = publish->base;
    const struct prefix_needs needs = {publish_needs_key, publish};
    struct prefix_check check = {0};
    bool has_head = cursor_parse(SPAN_TEXT(publish->target.cursor), &head) == ERR_NONE;
    if (base.history == 0) {
        base.history = head.history;
        memcpy(base.cluster, head.cluster, sizeof base.cluster);
    }
    if (base.history == head.history && base.id > publish->target.id)
        return args_usage(publish->args, "--base %" PRIu64 " is after the last change, %" PRIu64,
                          base.id, publish->target.id);
    if (has_head && prefix_check_run(publish->target.ca, publish->prefix, &base, &head, &needs,
                                     &check) != CA_OK)
        return strcmp(ca_last_error(publish->target.ca)->name, err_name(ERR_HISTORY)) == 0
                   ? report_unusable_base(publish, "--base is a cursor of another cluster or log")
                   : args_fail(ca_last_error(publish->target.ca));
    if (check.verdict == PREFIX_CHANGED)
        return publish_base_report_change(publish, check.id, check.removes, SPAN_TEXT(check.key));
    if (check.verdict == PREFIX_RESTORED)
        return report_unusable_base(publish, "the cluster was restored after --base");
    if (check.verdict == PREFIX_UNKNOWN) {
        print_stderr("publish: nothing was written, because no node was sufficiently up to date to "
                     "check --base; run the command again");
        return EXIT_TIMEOUT;
    }
    publish->is_base_forgotten = check.verdict == PREFIX_FORGOTTEN;
    return EXIT_OK;
}

int publish_base_check(struct publish *publish)
{
    int exit = publish->base_ns != 0 ? find_base(publish) : EXIT_OK;
    return exit == EXIT_OK && publish->flags->base != NULL ? check_unchanged(publish) : exit;
}

int publish_base_check_deletions(const struct publish *publish)
{
    if (!publish->is_base_forgotten || publish->new_count == 0)
        return EXIT_OK;
    return report_unusable_base(publish,
                                "the cluster no longer has a record of the deletions after --base "
                                "(retention.deleted_s), so a new file may bring back a key that "
                                "was deleted; no existing key was written after --base");
}
