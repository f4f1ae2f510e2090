/* setup.h - the options of the process, and the core that is opened with them. */
#ifndef CONSENSUS_SETUP_H
#define CONSENSUS_SETUP_H

#include "common/keys.h"
#include "common/service.h"
#include "consensus/raft/raft.h"

struct setup {
    const char *listen, *advertise;
    struct option_list members;
    uint64_t expect, heartbeat_ms, election_min_ms, election_max_ms, catchup_rate, catchup_entries;
    uint64_t found;    /* pid of the supervisor, if it creates a cluster (--init); else 0 */
    const char *trace; /* folder of the trace; NULL: none */
    bool probe;        /* only check whether a listed member is running already */
    const char *backup_history;         /* if set, only run history_check.h */
    struct raft_commit_point committed; /* from last_contact.h */
    bool announced;                     /* the supervisor knows that the cluster exists */
    bool is_later_member;               /* the initial members are listed, without this node */
    char own[RAFT_ENDPOINT_MAX];
};

/* Every process struct begins with its base; the offsets in the table of options need the rest. */
struct setup_head {
    struct service_base base;
    struct setup setup;
};

extern const struct option setup_options[];

/* Decides on `listen`, `advertise` and `expect`: as configured; else by the credentials
 * (founders.h); else as the list of members has it for the own key, or as `listen`. ERR_CONFIG: it
 * can be reached only from this machine, but a member is on another one; stderr explains it. */
MUST_USE enum err setup_resolve_advertise(struct setup_head *head, const uint8_t key[KEY_SIZE]);

/* Gives the core.
 * ERR_CONFIG: stderr names the wrong option. */
MUST_USE enum err setup_open_core(const struct setup_head *head, const struct keys *keys,
                                  struct raft **raft);

/* Checks the options as the next start would; stderr explains an error. Opens nothing. */
MUST_USE enum err setup_check(struct setup_head *head);

/* For --init: tells the supervisor, once, that the cluster exists. */
void setup_announce(struct setup_head *head, const struct raft *raft);

/* Lends the endpoint by which clones are told apart: `listen`, but `advertise` if that is a
 * wildcard. */
const char *setup_own_endpoint(const struct setup *setup);

/* Prints "ENDPOINT PUBLICKEY" of this node. */
void setup_print_self(const struct setup *setup, const uint8_t key[KEY_SIZE],
                      char text[RAFT_ENDPOINT_MAX + KEY_TEXT_SIZE]);

#endif
