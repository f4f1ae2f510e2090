#include "cmd/changeagent/srv_targets.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/endpoint.h"
#include "common/text.h"

#include <unistd.h>

enum { LOOKUP_MS = 5000, AGAIN_US = 500000 };

static bool is_action(const struct args *args, const char *name)
{
    return args->action != NULL && strcmp(args->action->name, name) == 0;
}

static bool addresses_single_nodes(const struct args *args)
{
    static const char *const verbs[] = {"status", "doctor", "node", "leader", "member", "bench"};
    if (is_action(args, "init") || is_action(args, "force-new-cluster"))
        return false; /* these actions do not connect to a node */
    for (size_t i = 0; i < COUNT_OF(verbs); i++)
        if (strcmp(args->verb->name, verbs[i]) == 0)
            return true;
    return false;
}

static void add_server(void *owner, const char *endpoint)
{
    struct args_list *list = owner;
    if (list->count < ARGS_LIST_MAX && !args_list_has(list, endpoint))
        list->at[list->count++] = endpoint_text_complete(endpoint, strlen(endpoint));
}

/* Adds the servers in the SRV records of `name` to the endpoints. Returns NULL on success, or the
 * reason why no server was found. */
static const char *add_servers(struct args *args, const char *name)
{
    uint64_t end_ms = clock_now_ms() + args->block_ms;
    uint64_t wait_ms = args->timeout_ms > 0 ? args->timeout_ms : LOOKUP_MS;
    for (;;) {
        const char *failure =
            srv_name_list(name, args->has_keys, wait_ms, add_server, &args->endpoints);
        if (failure == NULL || clock_now_ms() >= end_ms)
            return failure;
        usleep(AGAIN_US);
    }
}

static void remove_endpoint(struct args_list *list, uint32_t slot)
{
    bytes_free((void *)(uintptr_t)list->at[slot]);
    list->count--;
    memmove(&list->at[slot], &list->at[slot + 1], (list->count - slot) * sizeof *list->at);
}

int srv_targets_expand(struct args *args)
{
    struct args_list *list = &args->endpoints;
    uint32_t slot = 0;
    while (slot < list->count && !string_starts_with(list->at[slot], "srv://"))
        slot++;
    if (slot == list->count || strcmp(list->at[slot], "srv://") == 0 ||
        !addresses_single_nodes(args))
        return EXIT_OK;
    const char *failure = add_servers(args, list->at[slot] + strlen("srv://"));
    if (failure != NULL && strcmp(args->verb->name, "doctor") == 0)
        return EXIT_OK; /* `doctor` reports the unresolved endpoint itself */
    if (failure != NULL)
        print_stderr("no servers found for %s: %s; check the name and its SRV records",
                     list->at[slot], failure);
    remove_endpoint(list, slot);
    args->has_srv = true;
    return list->count > 0 ? EXIT_OK : EXIT_TIMEOUT;
}
