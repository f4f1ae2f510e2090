/* introduction.h - PURE: decides from the replies of the other servers whether a server with
 * credentials bootstraps a cluster with them, joins their cluster, or waits.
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
    uint64_t history;                /* 0 if unknown, or if the server is retired */
    struct found_server peer;        /* "ENDPOINT KEY"; empty if no public key was verified */
    char name[CREDENTIALS_NAME_MAX + 1];
    bool is_retired;   /* the server is in the cluster, but cannot forward requests */
    bool has_ended;    /* its certificate has expired, so it can neither bootstrap nor join */
    char problem[160]; /* why the server has no verified key, has not replied, or is unusable */
};

/* The state of this server, as reported by the consensus process. */
struct introduction_self {
    struct found_server peer; /* empty: not known yet */
    char role[17], cluster[CLUSTER_TEXT_SIZE];
    uint64_t history; /* 0: not known */
};

struct introduction {
    struct contact at[CONTACTS_MAX];
    uint32_t count;
    uint32_t dropped;   /* addresses that did not fit */
    const char *expect; /* names of the initial members; NULL means all listed servers */
    const char *join;   /* the endpoint of the option `join`, or NULL */
    /* This server may join again if it finds that it was removed while it was not running. */
    bool may_return;
    struct introduction_self self;
};

enum introduction_phase {
    INTRODUCTION_WAITS, /* `reason` says what the server is waiting for */
    INTRODUCTION_FOUNDS,
    INTRODUCTION_JOINS,
    INTRODUCTION_IS_MEMBER, /* also for a removed member that may rejoin */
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

/* Finds the first contact from position `from` on, wrapping around, that can pass a request to the
 * leader of the cluster. After a restore or failover, contacts can have different history ids. If
 * this server is a member, it skips contacts whose history differs from its own. Otherwise it skips
 * contacts whose history differs from that of the server given in the option `join`. Returns false
 * if no such contact has replied. */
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
