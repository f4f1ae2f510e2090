/* client.c - the verbs client and key: clients that connect with a key, and the files of keys. */
#include "cmd/changeagent/admin/credentials_text.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"

#include "common/keys.h"

#include <stdio.h>
#include <string.h>

static int list(struct ca *ca, const struct args *args)
{
    struct ca_clients clients;
    struct ca_revocations revocations;
    if (ca_clients(ca, &clients) != CA_OK || ca_revocations(ca, &revocations) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_clients(&clients, &revocations, args->output);
    return EXIT_OK;
}

static void warn_if_key_replaced(const struct ca_clients *former, const struct ca_client *client)
{
    for (uint32_t i = 0; i < former->count && client->key[0] != '\0'; i++)
        if (strcmp(former->at[i].name, client->name) == 0 &&
            strcmp(former->at[i].key, client->key) != 0)
            print_stderr("warning: the former key of %s, %s, can no longer connect; to keep both "
                         "keys, give each its own name",
                         client->name, former->at[i].key);
}

static int set(struct ca *ca, const struct args *args)
{
    const char *name = args->words[1], *key = args->public_key != NULL ? args->public_key : "";
    uint8_t bytes[KEY_SIZE];
    struct ca_client client = {.changes_s = args->has_changes_s ? args->changes_s : CA_UNCHANGED,
                               .bytes_s = args->has_bytes_s ? args->bytes_s : CA_UNCHANGED,
                               .is_operator = args->has_operator ? args->operator : CA_UNCHANGED};
    if (*key == '\0' && !args->has_changes_s && !args->has_bytes_s && !args->has_operator)
        return args_usage(args, "there is nothing to set; give --public-key, --operator, "
                                "--changes-per-second or --bytes-per-second");
    if (strlen(name) >= sizeof client.name)
        return args_usage(args, "the name '%s' is too long; the limit is 32 bytes", name);
    if (*key != '\0' && keys_parse(SPAN_TEXT(key), bytes) != ERR_NONE) /* it may be a secret one */
        return args_usage(args, "--public-key takes the 40 characters that `changeagent key show "
                                "FILE` prints");
    memcpy(client.name, name, strlen(name));
    memcpy(client.key, key, strlen(key));
    struct ca_clients former;
    if (ca_clients(ca, &former) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (ca_client_set(ca, &client, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    warn_if_key_replaced(&former, &client);
    return list(ca, args);
}

static int remove_client(struct ca *ca, const struct args *args)
{
    if (ca_client_remove(ca, args->words[1], NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    return list(ca, args);
}

int verb_client(const struct args *args)
{
    return args_run_table(args, list, set, remove_client);
}

/* Prints the public key only; the secret key stays in its file. */
int verb_key(const struct args *args)
{
    SCOPED(keys) keys = {0};
    char text[KEY_TEXT_SIZE];
    bool is_new = strcmp(args->action->name, "new") == 0;
    if (!is_new && credentials_text_is_path(args->words[1])) {
        int code = credentials_text_show(args->words[1], args->output);
        return print_flush() ? code : EXIT_SYSTEM;
    }
    enum err err =
        is_new ? keys_make_file(&keys, args->words[1]) : keys_read_file(&keys, args->words[1]);
    if (err != ERR_NONE) {
        print_stderr("%s: no key was %s", args->words[1], is_new ? "created" : "read");
        return EXIT_SYSTEM;
    }
    keys_print(keys.public_key, text);
    printf("%s\n", text);
    return print_flush() ? EXIT_OK : EXIT_SYSTEM;
}
