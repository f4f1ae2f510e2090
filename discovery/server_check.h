/* server_check.h - queries the other servers, while this node is stopped, to check that replacing
 * its key pair or restoring a backup is safe.
 *
 * Before the key pair is replaced, the other servers must have a leader without this node. Only
 * then can they remove the member with the old public key, and add a member with the new one.
 * Before a restore, the check is whether any of them serves a history of the log that conflicts
 * with the restore (common/restore_conflict.h). */
#ifndef DISCOVERY_SERVER_CHECK_H
#define DISCOVERY_SERVER_CHECK_H

#include "common/service.h"
#include "discovery/introduction.h"
#include "protocol/net/rpc.h"

struct server_check {
    struct service_base *base;
    /* While the key pair is being replaced, these credentials belong to the new pair. */
    struct credentials credentials;
    struct keys keys;
    struct zmtp_socket_handlers handlers;
    struct zmtp_socket socket;
    struct contact_check {
        struct conn conn;
        char answer[160]; /* the server's last error message; empty if it has sent none */
        bool is_clear;    /* the server's history does not conflict with the restore */
    } at[CONTACTS_MAX];
    uint32_t count;
    uint64_t end_ms;
    /* True if a DNS or Kubernetes lookup may add more servers. This includes the case that the
     * options list just one server, because its name may resolve to several servers. */
    bool has_lookup;
    const char *backup_history; /* set by the caller for a restore; otherwise NULL */
    /* A borrowed message that explains why no servers were found. It is empty if any were found. */
    const char *waits_for;
};

/* Starts asking the servers in the options, and those added with server_check_add. The process then
 * exits with EXIT_DONE if they have a leader, and otherwise with EXIT_RETRY and the reason on
 * stderr. For a restore, it exits with EXIT_CONFIG on a conflict. Returns ERR_CONFIG if the
 * credentials cannot be used, or if no address is given. */
MUST_USE enum err server_check_open(struct server_check *check, struct service_base *base);
void server_check_add(struct server_check *check, const char *endpoint);
void server_check_close(struct server_check *check);

#endif
