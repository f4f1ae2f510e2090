#include "cmd/changeagent/admin/selector_flags.h"

#include "client/program/print_text.h"
#include "protocol/log/terms.h"
#include "protocol/tables/selector.h"

#include <string.h>

bool selector_flags_check_prefix(const struct args *args)
{
    const char *reason = "the prefix of a rule or validator can have at most 63 bytes";
    struct span prefix = SPAN_TEXT(args->prefix);
    if (prefix.size <= SELECTOR_PREFIX_MAX && key_prefix_check(prefix, &reason))
        return true;
    return ARGS_REJECT(args, "--prefix '%s': %s", args->prefix, reason);
}

int selector_flags_fail(struct ca *ca)
{
    const struct ca_error *error = ca_last_error(ca);
    int code = args_fail(error);
    if (strcmp(error->name, "E_BAD_REQUEST") == 0 && strncmp(error->detail, "body:", 5) == 0)
        print_stderr(
            "--prefix needs cluster.feature_level 4; upgrade all servers to 0.3.0 or later");
    return code;
}
