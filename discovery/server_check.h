/* server_check.h - asks the other servers one question while this node is stopped.
 *
 * Before it gives up its key: do they have a leader without it? Only then can they remove the
 * member with the old key, and add the one with the new key.
 * Before a restore: does one of them serve another history (common/restore_conflict.h)? */
#ifndef DISCOVERY_SERVER_CHECK_H
#define DISCOVERY_SERVER_CHECK_H

#include "common/service.h"
#include "discovery/introduction.h"
#include "protocol/net/rpc.h"

struct server_check {
    struct service_base *base;
    struct credentials credentials; /* with the new key */
    struct keys keys;
    struct zmtp_socket_handlers handlers;
    struct zmtp_socket socket;
    struct contact_check {
        struct conn conn;
        char answer[160]; /* why it confirms no leader; empty: no reply */
        bool is_clear;    /* its history does not conflict with the restore */
    } at[CONTACTS_MAX];
    uint32_t count;
    uint64_t end_ms;
    bool has_lookup;            /* a single server in the options may be a name for several */
    const char *backup_history; /* set by the caller for a restore; otherwise NULL */
    const char *waits_for;      /* borrowed: why no servers were found; empty: they were */
};

/* Asks the servers in the options, and those that are added, and ends the process: with EXIT_DONE
 * if they have a leader, else with EXIT_RETRY, and stderr says why not. For a restore, a conflict
 * ends it with EXIT_CONFIG. ERR_CONFIG: the credentials cannot be used, or no address is given. */
MUST_USE enum err server_check_open(struct server_check *check, struct service_base *base);
void server_check_add(struct server_check *check, const char *endpoint);
void server_check_close(struct server_check *check);

#endif
