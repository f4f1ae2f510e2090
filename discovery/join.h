/* join.h - PURE: how a new server joins a cluster.
 *
 * It asks one node of the cluster for the list of members, as any client can. If the leader's list
 * does not have this server as it is configured, it requests that change, and then the list again.
 * A change is only requested in direct response to a list, so that it does not undo a removal.
 *
 * The members in the replies are reported to consensus, so that it accepts their connections. A
 * silent member with the name of this server is this server before it lost its disk, and is removed
 * first. Without credentials it must also have the same address. With credentials, this server is
 * added beside a member of its name only if that member is seen to be running. */
#ifndef DISCOVERY_JOIN_H
#define DISCOVERY_JOIN_H

#include "common/err.h"
#include "discovery/source.h"

enum { JOIN_MEMBERS_MAX = 32, JOIN_REQUEST_MAX = 896, JOIN_NAME_MAX = 63 };

enum join_state {
    JOIN_UNKNOWN,    /* endpoint and key of this server are not known yet */
    JOIN_REQUESTING, /* the requests are repeated */
    JOIN_DONE,
    JOIN_REFUSED, /* for ever; `reason` says why */
};

/* A server that was removed before it was started may join again, unless another member has its
 * certified name. One that is removed while it runs stays out. This is kept for the whole run of
 * the process. */
struct join_return {
    bool is_allowed;
    bool is_decided;     /* a leader's list has been seen */
    uint64_t removed_at; /* log index of the removal in that list; 0: it may not return */
};

/* A member with the certified name of this server and another key. */
struct join_namesake {
    bool is_listed;     /* in the last reply */
    bool is_running;    /* the leader has heard from it between two replies */
    uint64_t silent_ms; /* in the last reply */
};

struct join {
    enum join_state state;
    char bootstrap[FOUND_SERVER_MAX + 1], name[JOIN_NAME_MAX + 1];
    struct found_server self;       /* "ENDPOINT KEY" */
    char api[FOUND_SERVER_MAX + 1]; /* endpoint for clients; empty: none is registered */
    const char *role;  /* voter or replica; NULL: a replica stays one, and others become voters */
    bool is_replica;   /* the last reply lists this server as one */
    bool is_member;    /* consensus has a configuration with this server, perhaps as removed */
    bool is_certified; /* its name is that of its certificate */
    struct join_namesake namesake;
    struct join_return returns;
    bool is_removed;      /* and stays out */
    uint64_t incarnation; /* of the data directory */
    char replaces[48];    /* key of the member that is removed first; empty: none */
    bool members_known;   /* the last reply was a leader's list */
    bool listed;          /* it has this server with this incarnation */
    bool is_current;      /* and with the configured addresses, name and role */
    struct found_server members[JOIN_MEMBERS_MAX];
    uint32_t member_count;
    char reason[512]; /* what it waits for, or why it was refused */
};

/* What a server waits for that was removed and stays out. */
extern const char join_removed_reason[];

/* Blanks and control characters in `name` become '_', because a request cannot contain them. */
void join_begin(struct join *join, const char *bootstrap, const char *name);

/* Sets endpoint and key of this server. If the endpoint means all addresses of the machine,
 * `local` is used: the address from which it reaches the bootstrap node.
 * ERR_CONFIG: it is not an endpoint, or other machines cannot reach it although the bootstrap node
 * is on one. `reason` has advice. */
MUST_USE enum err join_set_self(struct join *join, struct span self, uint64_t incarnation,
                                const char *local);

/* The operation that the last list calls for (consensus/raft/member_op.h); empty: none. */
void join_request(const struct join *join, char operation[JOIN_REQUEST_MAX]);

/* A reply: an error, or the state of the operation and the members as a msgpack array of maps. */
struct join_reply {
    struct span error, detail, rows;
    bool done;  /* the list is committed */
    bool stale; /* the node that replied has no leader */
};

void join_on_reply(struct join *join, const struct join_reply *reply);

#endif
