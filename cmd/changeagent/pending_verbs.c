/* pending_verbs.c - entry points of verbs that are declared but not implemented. A definition in
 * another file takes precedence. */
#include "cmd/changeagent/verbs.h"

__attribute__((weak)) int verb_sync(const struct args *args)
{
    return args_usage(args, "this command is not implemented");
}

__attribute__((weak)) int verb_publish(const struct args *args)
{
    return args_usage(args, "this command is not implemented");
}

__attribute__((weak)) int verb_rollout(const struct args *args)
{
    return args_usage(args, "this command is not implemented");
}
