/* member.c - the verb member: shows and changes the members of the cluster. */
#include "cmd/changeagent/admin/find_node.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"

#include "common/clock.h"
#include "common/progress.h"
#include "common/text.h"

#include <stdio.h>
#include <string.h>

enum { WAIT_MS = 60000, POLL_MS = 1000, NAME_TIMEOUT_MS = 1000, REQUEST_SIZE = 480 };

/* What is needed to find the node that a request names. */
struct request_context {
    struct ca *ca;
    const struct args *args;
    struct ca_members members;
    uint64_t reply_ms; /* that it took to connect and to read them */
};

struct requests {
    char text[CA_WISHES_MAX][REQUEST_SIZE];
    const char *at[CA_WISHES_MAX];
    uint32_t count;
};

static bool matches(const struct ca_member *member, const char *word)
{
    return strcmp(word, member->node) == 0 || strcmp(word, member->peer) == 0 ||
           strcmp(word, member->key) == 0 || strcmp(word, member->api) == 0 ||
           (member->name[0] != 0 && strcmp(word, member->name) == 0);
}

/* Finds the member that has this id, name, address or key. Active members are preferred, because
 * the name and the address of a removed member may be in use again. If no active member matches,
 * the nodes themselves are asked: the list may be out of date, and it lacks names that are only in
 * the configuration file of a node. */
static int find_member(const struct request_context *context, const char *word,
                       struct found_node *target)
{
    const struct ca_member *found = NULL;
    uint32_t active_count = 0;
    for (uint32_t i = 0; i < context->members.count; i++) {
        const struct ca_member *member = &context->members.at[i];
        if (!matches(member, word))
            continue;
        bool is_active = strcmp(member->state, "removed") != 0;
        active_count += is_active;
        if (found == NULL || is_active || strcmp(word, member->node) == 0)
            found = member;
    }
    if (active_count > 1)
        return args_usage(context->args, "several members match '%s': give the id", word);
    bool is_certain = active_count == 1 || (found != NULL && strcmp(word, found->node) == 0);
    if (!is_certain && find_node(context->ca, context->args, word, target))
        return EXIT_OK;
    if (found != NULL) {
        snprintf(target->id, sizeof target->id, "%s", found->node);
    } else {
        print_stderr("no member matches '%s'; changeagent member list shows ids, names and "
                     "addresses",
                     word);
        return EXIT_NOT_FOUND;
    }
    return EXIT_OK;
}

static bool append(char request[REQUEST_SIZE], const char *before, const char *word)
{
    size_t used = strlen(request);
    int size =
        snprintf(request + used, REQUEST_SIZE - used, "%s%s%s", used > 0 ? " " : "", before, word);
    return size > 0 && (size_t)size < REQUEST_SIZE - used;
}

static bool is_end(const struct args *args, uint32_t at)
{
    return at == args->word_count || strcmp(args->words[at], "and") == 0;
}

/* Reads one request from the words that begin at `*at` and end at `and`, or at the last word. */
static int read_request(const struct request_context *context, uint32_t *at,
                        char request[REQUEST_SIZE])
{
    const struct args *args = context->args;
    struct found_node target = {0};
    const char *verb = args->words[(*at)++];
    bool adds = strcmp(verb, "add") == 0, cancels = strcmp(verb, "cancel") == 0;
    bool names =
        strcmp(verb, "remove") == 0 || strcmp(verb, "set") == 0 || strcmp(verb, "promote") == 0;
    request[0] = 0;
    if (!adds && !cancels && !names)
        return args_usage(args, "unknown action '%s'; use add, remove, set, promote or cancel",
                          verb);
    bool fits = append(request, "", verb);
    if (adds) {
        if (is_end(args, *at) || is_end(args, *at + 1))
            return args_usage(args, "add takes an address and a public key");
        fits = fits && append(request, "peer=", args->words[(*at)++]);
        fits = fits && append(request, "key=", args->words[(*at)++]);
    }
    if (names) {
        if (is_end(args, *at))
            return args_usage(args, "the node is missing after %s", verb);
        int exit = find_member(context, args->words[(*at)++], &target);
        if (exit != EXIT_OK)
            return exit;
        fits = fits && append(request, "node=", target.id);
    }
    while (!is_end(args, *at))
        fits = fits && append(request, "", args->words[(*at)++]);
    return fits ? EXIT_OK : args_usage(args, "%s: the arguments are too long", verb);
}

static int read_requests(const struct request_context *context, struct requests *requests)
{
    const struct args *args = context->args;
    uint32_t at = 0;
    while (at < args->word_count) {
        if (requests->count == CA_WISHES_MAX)
            return args_usage(args, "one command can make at most %d membership changes",
                              CA_WISHES_MAX);
        char *text = requests->text[requests->count];
        int exit = read_request(context, &at, text);
        if (exit != EXIT_OK)
            return exit;
        requests->at[requests->count++] = text;
        if (at < args->word_count && ++at == args->word_count)
            return args_usage(args, "an action is missing after 'and'");
    }
    return EXIT_OK;
}

static bool lacks_name(const struct ca_member *member)
{
    return member->name[0] == '\0' && strcmp(member->state, "removed") != 0;
}

static bool lacks_names(const struct ca_members *members)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (lacks_name(&members->at[i]))
            return true;
    return false;
}

/* A name in the configuration file of a node is known only to that node. The timeout is short, so
 * that a node that is down hardly delays the list. `reply_ms` is how long the first list took. */
static void add_names(const struct args *args, uint64_t reply_ms, struct ca_members *members)
{
    struct args quick = *args;
    struct ca *ca;
    quick.timeout_ms = NAME_TIMEOUT_MS + reply_ms;
    if (!lacks_names(members) || args_open(&quick, NULL, &ca) != CA_OK)
        return;
    for (uint32_t slot = 0; slot < args->endpoints.count && lacks_names(members); slot++) {
        struct ca_status status;
        bool has_replied = ca_status(ca, (int)slot, &status) == CA_OK;
        for (uint32_t i = 0; has_replied && i < members->count; i++) {
            struct ca_member *member = &members->at[i];
            if (lacks_name(member) && strcmp(member->node, status.node) == 0)
                span_to_string(member->name, sizeof member->name, SPAN_TEXT(status.name));
        }
        ca_status_close(&status);
    }
    ca_close(ca);
}

/* JSON has only the names that the cluster stores. */
static void show_members(const struct request_context *context, struct ca_members *members)
{
    const struct args *args = context->args;
    if (args->output == OUTPUT_TABLE)
        add_names(args, context->reply_ms, members);
    print_members(members, args->output);
}

static void show_progress(struct progress *progress, const struct ca_members *members)
{
    uint64_t least = 100;
    char what[sizeof members->waits_for + 32];
    snprintf(what, sizeof what, "percent (waits %s)", members->waits_for);
    print_text_clean(what);
    for (uint32_t i = 0; i < members->count; i++)
        if (strcmp(members->at[i].role, "learner") == 0 && members->at[i].percent < least)
            least = members->at[i].percent;
    progress_show(progress, least, 100, what);
}

static int submit(const struct request_context *context, const struct requests *requests)
{
    struct ca *ca = context->ca;
    const struct args *args = context->args;
    uint64_t until = clock_now_ms() + (args->block_ms > 0 ? args->block_ms : WAIT_MS), since = 0;
    struct progress progress = {0};
    struct ca_members members;
    enum ca_code code;
    do {
        code = ca_members(ca, requests->at, requests->count, POLL_MS, since, &members);
        since = members.since;
        if (code == CA_OK && !members.done)
            show_progress(&progress, &members);
    } while (code == CA_OK && !members.done && clock_now_ms() < until);
    progress_wipe(&progress);
    if (code != CA_OK)
        return args_fail(ca_last_error(ca));
    show_members(context, &members);
    if (members.done)
        return EXIT_OK;
    print_stderr("not done yet: the membership change waits %s. It continues in the background; "
                 "repeat the command to wait for it, or cancel it with changeagent member cancel",
                 members.waits_for);
    return EXIT_OPEN;
}

static int run(struct ca *ca, const struct args *args)
{
    struct request_context context = {.ca = ca, .args = args};
    struct requests requests = {0};
    uint64_t began_ms = clock_now_ms();
    if (ca_members(ca, NULL, 0, 0, 0, &context.members) != CA_OK)
        return args_fail(ca_last_error(ca));
    context.reply_ms = clock_now_ms() - began_ms;
    if (strcmp(args->action->name, "list") == 0) {
        show_members(&context, &context.members);
        return EXIT_OK;
    }
    find_node_refresh_members(ca, args, &context.members);
    int exit = read_requests(&context, &requests);
    return exit == EXIT_OK ? submit(&context, &requests) : exit;
}

int verb_member(const struct args *args)
{
    return args_run(args, NULL, run);
}
