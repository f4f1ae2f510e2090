/* introduction.h - PURE: decides whether this server bootstraps a cluster with the other servers,
 * joins their cluster, or waits. The decision is based on their replies. Only a server that has
 * credentials uses this module.
 *
 * This server sends a hello request with its certificate to each address, over a CURVE-encrypted
 * connection. The reply contains the other server's cluster id, if it has one, and its public key,
 * signed by the certificate authority. */
#ifndef DISCOVERY_INTRODUCTION_H
#define DISCOVERY_INTRODUCTION_H

#include "common/credentials.h"
#include "discovery/source.h"

enum { CONTACTS_MAX = 64, INTRODUCTION_REASON_MAX = 512, CLUSTER_TEXT_SIZE = 33 };

/* An address, and the last reply of the server at that address. */
struct contact {
    char endpoint[FOUND_SERVER_MAX + 1]; /* the server's encrypted client endpoint */
    bool replied;
    char cluster[CLUSTER_TEXT_SIZE]; /* empty if the server is not in a cluster */
    uint64_t history;                /* history id of its log; 0 if unknown or `is_retired` */
    struct found_server peer;        /* "ENDPOINT KEY"; empty if no public key was verified */
    char name[CREDENTIALS_NAME_MAX + 1];
    /* True if force-new-cluster has replaced the server's history. The server still has the
     * cluster's id, but cannot forward requests to the leader. */
    bool is_retired;
    bool has_ended;    /* its certificate has expired, so it can neither bootstrap nor join */
    char problem[160]; /* why the server has no verified key, has not replied, or is unusable */
};

/* The state of this server, as reported by the consensus process. */
struct introduction_self {
    struct found_server peer; /* this server's peer endpoint and public key; empty until known */
    char role[17], cluster[CLUSTER_TEXT_SIZE];
    uint64_t history; /* history id of this server's log, or 0 if unknown */
};

struct introduction {
    struct contact at[CONTACTS_MAX];
    uint32_t count;
    uint32_t dropped;   /* the number of addresses that did not fit into `at` */
    const char *expect; /* names of the initial members; NULL means all listed servers */
    const char *join;   /* the endpoint of the option `join`, or NULL */
    /* True if this server may rejoin the cluster after having been removed while it was down. */
    bool may_return;
    struct introduction_self self;
};

enum introduction_phase {
    INTRODUCTION_WAITS, /* `reason` says what the server is waiting for */
    INTRODUCTION_FOUNDS,
    INTRODUCTION_JOINS,
    INTRODUCTION_IS_MEMBER, /* this server is a member, or a removed member that may rejoin */
};

struct introduction_decision {
    enum introduction_phase phase;
    char reason[INTRODUCTION_REASON_MAX];
};

/* Adds an address unless it is already present. Returns its contact, which is borrowed, or NULL if
 * the table is full. */
struct contact *introduction_add(struct introduction *introduction, const char *endpoint);

void introduction_decide(const struct introduction *introduction,
                         struct introduction_decision *decision);

/* Finds a contact that can forward a request to the leader of the cluster. The search starts at
 * index `from`, and wraps around. After a restore or failover, contacts can have different history
 * ids. If this server is a member, it skips contacts whose history differs from its own. Otherwise
 * it skips contacts whose history differs from that of the server given in the option `join`.
 * Returns false if no suitable contact has replied. */
bool introduction_find_contact(const struct introduction *introduction, uint32_t from,
                               uint32_t *contact);

/* Appends to `reason` the problem of the first contact that has one. */
void introduction_add_problem(const struct introduction *introduction,
                              char reason[INTRODUCTION_REASON_MAX]);

/* Returns true if the contact should be passed to the consensus process as a possible peer (a
 * hint). It must be another server with a public key signed by the authority, and during a
 * bootstrap also an initial member. */
bool introduction_is_hint(const struct introduction *introduction, const struct contact *contact,
                          enum introduction_phase phase);

#endif
