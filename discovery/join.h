/* join.h - PURE: how a new server joins a cluster.
 *
 * It sends requests to one node of the cluster, as any client can: first for the list of members,
 * then to become a member. That request is repeated until it is done; for a member it changes
 * nothing. The members in the replies are reported to consensus, so that it accepts their
 * connections. A silent member with the name and address of this server is this server before it
 * lost its disk, and is removed first. */
#ifndef DISCOVERY_JOIN_H
#define DISCOVERY_JOIN_H

#include "common/err.h"
#include "discovery/source.h"

enum { JOIN_MEMBERS_MAX = 32, JOIN_REQUEST_MAX = 512, JOIN_NAME_MAX = 63 };

enum join_state {
    JOIN_UNKNOWN,    /* endpoint and key of this server are not known yet */
    JOIN_REQUESTING, /* the requests are repeated */
    JOIN_DONE,
    JOIN_REFUSED, /* for ever; `reason` says why */
};

struct join {
    enum join_state state;
    char bootstrap[FOUND_SERVER_MAX + 1], name[JOIN_NAME_MAX + 1];
    struct found_server self;       /* "ENDPOINT KEY" */
    char api[FOUND_SERVER_MAX + 1]; /* endpoint for clients; empty: none is registered */
    const char *role; /* voter or replica; NULL: a replica stays one, and others become voters */
    bool is_replica;  /* the last reply lists this server as one */
    bool is_member;   /* only sets its addresses and name: a removed member is not brought back */
    bool stays_out;   /* once it was removed with this very directory */
    bool is_removed;  /* that is so */
    uint64_t incarnation; /* of the data directory */
    char replaces[48];    /* key of the member that is removed first; empty: none */
    bool members_known;   /* the next request can be one for membership */
    bool listed;          /* the last reply has this server with this incarnation */
    uint64_t since; /* log index of the configuration that has the requested change; 0: none yet */
    struct found_server members[JOIN_MEMBERS_MAX];
    uint32_t member_count;
    char reason[512]; /* what it waits for, or why it was refused */
};

/* Blanks and control characters in `name` become '_', because a request cannot contain them. */
void join_begin(struct join *join, const char *bootstrap, const char *name);

/* Sets endpoint and key of this server. If the endpoint means all addresses of the machine,
 * `local` is used: the address from which it reaches the bootstrap node.
 * ERR_CONFIG: it is not an endpoint, or other machines cannot reach it although the bootstrap node
 * is on one. `reason` has advice. */
MUST_USE enum err join_set_self(struct join *join, struct span self, uint64_t incarnation,
                                const char *local);

/* The operation to request (consensus/raft/member_op.h); empty: only the list of members. */
void join_request(const struct join *join, char operation[JOIN_REQUEST_MAX]);

/* A reply: an error, or the state of the operation and the members as a msgpack array of maps. */
struct join_reply {
    struct span error, detail, rows;
    bool done;
    uint64_t since;
};

void join_on_reply(struct join *join, const struct join_reply *reply);

#endif
