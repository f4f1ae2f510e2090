/* server_check.h - asks the other servers one question while this node is stopped.
 *
 * Before the node replaces its key, it asks whether they have a leader without it. Only then can
 * they remove the member with the old key, and add the one with the new key. Before a restore, it
 * asks whether any of them serves another history (common/restore_conflict.h). */
#ifndef DISCOVERY_SERVER_CHECK_H
#define DISCOVERY_SERVER_CHECK_H

#include "common/service.h"
#include "discovery/introduction.h"
#include "protocol/net/rpc.h"

struct server_check {
    struct service_base *base;
    struct credentials credentials; /* these contain the new key */
    struct keys keys;
    struct zmtp_socket_handlers handlers;
    struct zmtp_socket socket;
    struct contact_check {
        struct conn conn;
        char answer[160]; /* why the server did not confirm a leader; empty without a reply */
        bool is_clear;    /* the server's history does not conflict with the restore */
    } at[CONTACTS_MAX];
    uint32_t count;
    uint64_t end_ms;
    /* A lookup may add more servers. Even a single server in the options may be a DNS name for
     * several. */
    bool has_lookup;
    const char *backup_history; /* set by the caller for a restore; otherwise NULL */
    const char *waits_for;      /* why no servers were found (borrowed); empty if some were */
};

/* Starts asking the servers in the options, and those added with server_check_add. The process then
 * exits with EXIT_DONE if they have a leader, and otherwise with EXIT_RETRY and the reason on
 * stderr. For a restore, it exits with EXIT_CONFIG on a conflict. Returns ERR_CONFIG if the
 * credentials cannot be used, or if no address is given. */
MUST_USE enum err server_check_open(struct server_check *check, struct service_base *base);
void server_check_add(struct server_check *check, const char *endpoint);
void server_check_close(struct server_check *check);

#endif
