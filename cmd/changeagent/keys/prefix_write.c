#include "cmd/changeagent/keys/prefix_write.h"

#include "cmd/changeagent/args.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/write_name.h"
#include "operations/prefix_check.h"

static void write_once(const struct prefix_put *put, struct ca *ca, uint64_t base,
                       struct ca_result *result)
{
    SCOPED(bytes) body = {0};
    prefix_put_encode(put, base, &body);
    if (ca_put_body(ca, NULL, (struct ca_bytes){body.data, body.size}, NULL, NULL) != CA_OK) {
        *result = (struct ca_result){.error = *ca_last_error(ca)};
        return;
    }
    while (ca_next(ca, result) != CA_OK)
        ca_poll(ca, 1000);
}

int prefix_write(const struct prefix_put *put, struct ca *ca, uint64_t base, const char *command,
                 struct ca_result *result)
{
    enum prefix_verdict verdict = PREFIX_UNCHANGED;
    for (; verdict == PREFIX_UNCHANGED; base = result->error.current) {
        write_once(put, ca, base, result);
        if (result->error.code != CA_CONFLICT)
            break;
        verdict = prefix_check_conflict(ca, put->prefix, base, result->error.current);
    }
    if (result->error.code == CA_OK)
        return EXIT_OK;
    int exit = args_fail(&result->error);
    if (verdict == PREFIX_FORGOTTEN)
        print_stderr("%s: the put was not written, because the cluster has forgotten deletions "
                     "since the diff was read; run the command again",
                     command);
    else if (exit == EXIT_CONFLICT)
        print_stderr("%s: the put was not written, because a key under %s changed after the diff "
                     "was read; run the command again",
                     command, put->prefix);
    if (result->error.code == CA_OPEN) {
        char name[WRITE_NAME_MAX];
        write_name_print(&result->write, name);
        print_stderr("%s: to learn whether it was written: changeagent write outcome %s", command,
                     name);
    }
    return exit;
}
