#include "supervisor/key_command.h"

#include "common/service.h"
#include "supervisor/command_line.h"

#include <stdio.h>

/* Checks that the other servers have a leader, by running changeagent-discovery, which knows their
 * addresses. */
static enum err ask_others(const struct config *config, const char *data)
{
    const struct command command = {
        .config = config, .name = "discovery", .data = data, .asks_leader = true, .is_quiet = true};
    int code = 0;
    TRY(command_line_run(&command, &code));
    return code == EXIT_DONE ? ERR_NONE : code == EXIT_CONFIG ? ERR_CONFIG : ERR_NO_LEADER;
}

/* Replaces the node's key, and keeps its data. The other servers then see a new server: they remove
 * the old identity, which has gone silent, and add the new one. */
static enum err replace_key(const struct config *config, struct identity *identity)
{
    SCOPED(credentials) found = {0};
    if (config->credentials == NULL) {
        fprintf(stderr,
                "changeagentd: --new-key needs --credentials FILE, which contains the new key\n");
        return ERR_CONFIG;
    }
    TRY(identity_find_new_key(identity, config->credentials, &found));
    TRY(ask_others(config, identity->data));
    return keys_create(&identity->keys, identity->data, found.secret_key);
}

enum err key_command_run(const struct config *config, struct identity *identity)
{
    char id[NODE_ID_TEXT_SIZE], key[KEY_TEXT_SIZE];
    /* Read an existing identity without locking the data directory, so that --show-key works while
     * a running node holds the lock. */
    if (config->new_key || keys_read(&identity->keys, config->data) != ERR_NONE) {
        TRY(identity_lock(identity, config->data, config->lock_wait_ms, NULL, NULL));
        TRY(config->new_key ? replace_key(config, identity)
                            : identity_keys(identity, config->credentials));
    }
    node_id_print(identity->keys.node_id, id);
    keys_print(identity->keys.public_key, key);
    printf("%s %s\n", id, key);
    return ERR_NONE;
}
