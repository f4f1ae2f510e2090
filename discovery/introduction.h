/* introduction.h - PURE: what a server with credentials does, by what the other servers say: found
 * a cluster with them, join theirs, or wait.
 *
 * Each address gets a hello over CURVE, with the certificate of this server. The reply names the
 * cluster, if there is one, and a key that the authority signed. */
#ifndef DISCOVERY_INTRODUCTION_H
#define DISCOVERY_INTRODUCTION_H

#include "common/credentials.h"
#include "discovery/source.h"

enum { CONTACTS_MAX = 64, INTRODUCTION_REASON_MAX = 512, CLUSTER_TEXT_SIZE = 33 };

/* An address, and what its server said last. */
struct contact {
    char endpoint[FOUND_SERVER_MAX + 1]; /* for clients with keys */
    bool replied;
    char cluster[CLUSTER_TEXT_SIZE]; /* empty: it is in none */
    uint64_t history;                /* 0: not known, or it is retired */
    struct found_server peer;        /* "ENDPOINT KEY"; empty: it has proven no key */
    char name[CREDENTIALS_NAME_MAX + 1];
    bool is_retired;   /* it has the cluster, but cannot pass on requests */
    bool has_ended;    /* its certificate: it can neither found nor join */
    char problem[160]; /* why it has proven none, or gave no reply */
};

/* As consensus reports it. */
struct introduction_self {
    struct found_server peer; /* empty: not known yet */
    char role[17], cluster[CLUSTER_TEXT_SIZE];
    uint64_t history; /* 0: not known */
};

struct introduction {
    struct contact at[CONTACTS_MAX];
    uint32_t count;
    uint32_t dropped;   /* addresses that did not fit */
    const char *expect; /* names of those who found the cluster; NULL: all that are listed */
    const char *join;   /* the endpoint of the option `join`, or NULL */
    bool may_return;    /* this server joins again if it was removed before it was started */
    struct introduction_self self;
};

enum introduction_phase {
    INTRODUCTION_WAITS, /* `reason` says for what */
    INTRODUCTION_FOUNDS,
    INTRODUCTION_JOINS,
    INTRODUCTION_IS_MEMBER, /* or it was one, and may return */
};

struct introduction_decision {
    enum introduction_phase phase;
    char reason[INTRODUCTION_REASON_MAX];
};

/* Adds an address, once. Lends its contact; NULL: there are too many. */
struct contact *introduction_add(struct introduction *introduction, const char *endpoint);

void introduction_decide(const struct introduction *introduction,
                         struct introduction_decision *decision);

/* Finds the first contact from position `from` on, wrapping around, that can pass a request to the
 * leader of the cluster. If the cluster has several histories, a member keeps to its own, and any
 * other server to that of `join`. Returns false if none has replied. */
bool introduction_find_contact(const struct introduction *introduction, uint32_t from,
                               uint32_t *contact);

/* Appends to `reason` why a contact does not reply, if that is known of any. */
void introduction_add_problem(const struct introduction *introduction,
                              char reason[INTRODUCTION_REASON_MAX]);

/* True if this server found a cluster with that one, or knows it as a server of the authority. */
bool introduction_is_hint(const struct introduction *introduction, const struct contact *contact,
                          enum introduction_phase phase);

#endif
