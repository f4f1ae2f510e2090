#include "cmd/changeagent/publish/release_start.h"

#include "client/program/print_text.h"
#include "cmd/changeagent/publish/release_monitor.h"
#include "common/clock.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "delivery/release/release.h"
#include "protocol/log/ttl.h"

#include <inttypes.h>

enum { BAKE_DEFAULT_S = 300, WAIT_DEFAULT_S = 120, EXPIRE_DEFAULT_S = 3600 };

/* ---- flags ----------------------------------------------------------------------------------- */

static bool read_duration(const struct args *args, const char *flag, const char *text,
                          uint64_t *seconds)
{
    if (text == NULL || (duration_parse(text, seconds) && *seconds <= TTL_MAX_S))
        return true;
    return ARGS_REJECT(args, "%s takes a duration such as 30s, 2m or 1d, not '%s'", flag, text);
}

static bool read_bake(const struct args *args, const char *text, uint64_t *seconds)
{
    bool is_zero = text != NULL && (strcmp(text, "0") == 0 || strcmp(text, "0s") == 0);
    *seconds = is_zero ? 0 : BAKE_DEFAULT_S;
    return is_zero || read_duration(args, "--bake", text, seconds);
}

static bool read_tolerance(const struct args *args, const char *text, uint64_t *percent)
{
    if (text == NULL || (span_ends_with(SPAN_TEXT(text), SPAN_TEXT("%")) &&
                         parse_u64(SPAN(text, strlen(text) - 1), percent) && *percent < 100))
        return true;
    return ARGS_REJECT(args, "--tolerate takes a percentage from 0%% to 99%%, not '%s'", text);
}

static bool check_stages(const struct args *args)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    const char *text = args->publish.stages.list, *prefix = args->words[1];
    if (release_plan_parse_stages(text, stages) == 0)
        return ARGS_REJECT(args,
                           "--stages takes up to %d patterns, numbers or percentages with commas "
                           "between them, such as 'edge.canary-*,10%%,100%%', not '%s'",
                           RELEASE_STAGES_MAX, text);
    if (args->publish.plan.in_parts)
        return ARGS_REJECT(args, "--stages cannot be combined with --in-parts; use --large");
    if (strlen(prefix) > RELEASE_PREFIX_MAX || string_starts_with(prefix, RELEASE_ROOT))
        return ARGS_REJECT(args,
                           "with --stages, the prefix must have at most %d bytes, and must not "
                           "begin with " RELEASE_ROOT,
                           RELEASE_PREFIX_MAX);
    return true;
}

int release_start_read_flags(const struct args *args, struct release_plan *plan,
                             struct rollout_args *rollout)
{
    const struct stages_args *flags = &args->publish.stages;
    *rollout = args->publish.rollout;
    if (flags->list == NULL)
        return flags->bake == NULL && flags->tolerate == NULL && flags->expire == NULL &&
                       !flags->no_promote
                   ? EXIT_OK
                   : args_usage(args,
                                "--bake, --tolerate, --expire and --no-promote need --stages");
    if (flags->no_promote && rollout->consumers != NULL)
        return args_usage(args, "with --no-promote, give --wait-for to release promote instead");
    *plan = (struct release_plan){.wait_s = WAIT_DEFAULT_S,
                                  .expire_s = EXPIRE_DEFAULT_S,
                                  .expect = max_u64(rollout->expect, 1),
                                  .no_promote = flags->no_promote,
                                  .is_large = args->publish.plan.is_large};
    span_to_string(plan->stages, sizeof plan->stages, SPAN_TEXT(flags->list));
    if (!check_stages(args) || !read_bake(args, flags->bake, &plan->bake_s) ||
        !read_duration(args, "--wait", rollout->wait, &plan->wait_s) ||
        !read_duration(args, "--expire", flags->expire, &plan->expire_s) ||
        !read_tolerance(args, flags->tolerate, &plan->tolerate_percent))
        return EXIT_USAGE;
    if (rollout->consumers == NULL) {
        rollout->wait = NULL;
        rollout->expect = 0;
    }
    return EXIT_OK;
}

/* ---- starting -------------------------------------------------------------------------------- */

static int read_stored(const struct publication *target, struct release *stored)
{
    if (release_read(stored, target->ca, target->prefix) == CA_OK)
        return EXIT_OK;
    const struct ca_error *error = ca_last_error(target->ca);
    int exit = args_fail(error);
    if (strcmp(error->name, err_name(ERR_DENIED)) == 0)
        print_stderr("publish: --stages needs a certificate with --read-keys and --write-keys "
                     "for " RELEASE_ROOT "%s",
                     target->prefix);
    return exit;
}

int release_start_remove_claim(struct publication *target)
{
    SCOPED(release) release = {0};
    struct ca_result result = {0};
    int exit = read_stored(target, &release);
    if (exit != EXIT_OK || release_is_open(&release))
        return exit;
    if (release_delete_claim(target->ca, target->prefix, release.head + 1, &result) != CA_OK)
        return args_fail(ca_last_error(target->ca));
    if (result.last_id != 0)
        publication_move_to(target, result.last_id, result.cursor);
    return EXIT_OK;
}

/* The plan is written before the body, so the changes are encoded twice. */
static bool describe_body(const struct prefix_changes *changes, struct release_plan *plan)
{
    SCOPED(prefix_changes_walk) walk = {0};
    SCOPED(release_encoder) encoder = {0};
    struct release_slice slice;
    struct change change;
    for (bool is_last = false; !is_last;) {
        is_last = !prefix_changes_next(changes, &walk, &change);
        if (!is_last)
            release_encoder_add(&encoder, &change);
        while (release_encoder_next(&encoder, is_last, &slice))
            continue;
    }
    release_encoder_end(&encoder, plan);
    if (walk.error != 0)
        print_stderr("publish: cannot use a temporary file in TMPDIR: %s", strerror(walk.error));
    return walk.error == 0;
}

static int complete_plan(struct publication *target, const struct source_tree *tree,
                         bool deletes_missing, struct release_plan *plan)
{
    struct cursor base = {0};
    if (target->tree[0] == '\0' && !source_tree_digest(tree, deletes_missing, target->tree))
        return EXIT_REFUSED;
    const struct source_file *modified = source_tree_find_modified(tree);
    if (modified != NULL) {
        print_stderr("publish: no release was started, because %s changed while the directory was "
                     "read; run the command again",
                     modified->path);
        return EXIT_REFUSED;
    }
    if (!hex_decode(SPAN_TEXT(target->tree), plan->tree, HASH_SIZE) ||
        cursor_parse(SPAN_TEXT(target->cursor), &base) != ERR_NONE ||
        !describe_body(&target->batch.changes, plan))
        return EXIT_SYSTEM;
    snprintf(plan->id, sizeof plan->id, "%016" PRIx64, random_u64());
    plan->history = base.history;
    plan->base = target->id;
    return EXIT_OK;
}

/* Behind a marker, a release can only be continued. */
static int choose_intent(const struct publication *target, const struct release *stored,
                         struct release_run *run)
{
    if (target->markers.found_count == 0 || release_is_open(stored))
        return EXIT_OK;
    if (stored->has_plan && stored->plan.state == RELEASE_PROMOTED &&
        memcmp(stored->plan.tree, run->plan.tree, HASH_SIZE) == 0) {
        run->intent = RELEASE_INTENT_RESUME;
        memcpy(run->plan.id, stored->plan.id, sizeof run->plan.id);
        return EXIT_OK;
    }
    print_stderr("publish: no release was started, because a large publish under %s has not "
                 "finished; wait for it, repeat its command, or undo it with rollback --large",
                 target->prefix);
    return EXIT_CONFLICT;
}

/* A release whose prefix has changed cannot be promoted. Without a publisher that notices this, it
 * would keep the next one from starting until it expires. */
static int abort_outdated(const struct publication *target, const struct release_plan *draft,
                          struct release *stored)
{
    struct release_abort request = {.id = stored->plan.id, .reason = "the prefix was changed"};
    if (!release_is_open(stored) || target->markers.found_count > 0 ||
        stored->plan.base > target->id ||
        release_fingerprint_equal(stored->plan.fingerprint, draft->fingerprint))
        return EXIT_OK;
    if (release_abort(target->ca, target->prefix, &request) != CA_OK)
        return args_fail(&request.error);
    if (request.aborted_id[0] != '\0')
        print_stderr("publish: the open release %s is aborted, because the prefix has changed",
                     request.aborted_id);
    return read_stored(target, stored);
}

int release_start_run(struct prefix_command *command, const struct source_tree *tree,
                      const struct release_plan *draft, bool *is_needless)
{
    struct publication *target = command->target;
    SCOPED(release) stored = {0};
    struct release_run run = {.intent = RELEASE_INTENT_START, .plan = *draft};
    int exit = read_stored(target, &stored);
    if (exit == EXIT_OK)
        exit = abort_outdated(target, draft, &stored);
    if (exit != EXIT_OK)
        return exit;
    *is_needless = !publication_has_work(target) && !release_is_open(&stored);
    if (*is_needless)
        return EXIT_OK;
    exit = complete_plan(target, tree, command->args->publish.deletes_missing, &run.plan);
    if (exit == EXIT_OK)
        exit = choose_intent(target, &stored, &run);
    if (exit == EXIT_OK)
        exit = release_monitor_run(command, &run);
    release_plan_close(&run.plan);
    return exit;
}

/* ---- superseding ----------------------------------------------------------------------------- */

int release_start_supersede(const struct publication *target, const char *command)
{
    char prefix[RELEASE_PREFIX_MAX + 2], reason[64];
    struct release_abort request = {.reason = reason, .keeps_claim = true};
    if (strlen(target->prefix) > RELEASE_PREFIX_MAX)
        return EXIT_OK;
    snprintf(prefix, sizeof prefix, "%s%s", target->prefix,
             span_ends_with(SPAN_TEXT(target->prefix), SPAN_TEXT("/")) ? "" : "/");
    snprintf(reason, sizeof reason, "a %s without stages took its place", command);
    if (release_abort(target->ca, prefix, &request) != CA_OK)
        return strcmp(request.error.name, err_name(ERR_DENIED)) == 0 ? EXIT_OK
                                                                     : args_fail(&request.error);
    if (request.aborted_id[0] != '\0')
        print_stderr("%s: the open release %s is aborted", command, request.aborted_id);
    if (request.outcome != RELEASE_IS_PROMOTED || request.found_change <= target->id)
        return EXIT_OK;
    print_stderr("%s: nothing was written, because release %s was promoted after the diff was "
                 "read; run the command again",
                 command, request.found_id);
    return EXIT_CONFLICT;
}
