#include "consensus/hint.h"

#include "common/keys.h"
#include "common/log.h"
#include "common/endpoint.h"
#include "common/restore_conflict.h"

#include <stdio.h>

enum err hint_parse(struct span text, struct raft_voter *voter, char endpoint[RAFT_ENDPOINT_MAX])
{
    struct server_entry entry;
    const char *reason;
    if (!server_entry_parse(text, &entry, &reason) || entry.key.size == 0 ||
        entry.endpoint.size >= RAFT_ENDPOINT_MAX)
        return ERR_BAD_REQUEST;
    memcpy(endpoint, entry.endpoint.data, entry.endpoint.size);
    endpoint[entry.endpoint.size] = '\0';
    voter->endpoint = endpoint;
    return keys_parse(entry.key, voter->key);
}

bool hint_has_key(struct span text, const uint8_t key[RAFT_KEY_SIZE],
                  char endpoint[RAFT_ENDPOINT_MAX])
{
    struct raft_voter voter;
    return hint_parse(text, &voter, endpoint) == ERR_NONE &&
           memcmp(voter.key, key, RAFT_KEY_SIZE) == 0;
}

enum err hint_probe(const struct option_list *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        struct raft_voter voter;
        char endpoint[RAFT_ENDPOINT_MAX];
        if (hint_parse(SPAN_TEXT(members->at[i]), &voter, endpoint) != ERR_NONE ||
            !probe_is_listening(endpoint, RESTORE_CONFLICT_CONNECT_MS))
            continue;
        log_error("init_refused", kv_text("answers", endpoint),
                  kv_text("advice", "a server is running there already: join its cluster with "
                                    "--join, or remove it from the list of members"));
        return ERR_CONFIG;
    }
    return ERR_NONE;
}

enum err hint_check_reach(const char *own, const struct option_list *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        struct raft_voter voter;
        char endpoint[RAFT_ENDPOINT_MAX];
        if (hint_parse(SPAN_TEXT(members->at[i]), &voter, endpoint) != ERR_NONE ||
            probe_is_loopback(endpoint) || !probe_is_loopback(own))
            continue;
        fprintf(stderr,
                "consensus/advertise: '%s' can be reached only from this machine, but there is a "
                "member at %s; set consensus/listen, or advertise, to an address that the member "
                "can reach\n",
                own, endpoint);
        return ERR_CONFIG;
    }
    return ERR_NONE;
}
