/* presence_map.h - PURE: combines what the members of a cluster have heard from named watchers.
 *
 * The members are asked in presence_survey.h. All ages are measured by the members, not by this
 * client. */
#ifndef DELIVERY_ROLLOUT_PRESENCE_MAP_H
#define DELIVERY_ROLLOUT_PRESENCE_MAP_H

#include "client/operate.h"
#include "common/string_table.h"
#include "protocol/tables/consumer_set.h"

enum {
    PRESENCE_POLLING_MS = 15000, /* a process that has missed two polls has probably exited */
    /* Two processes count as concurrent only if they overlap for this long, because members are
     * asked at different times, and a process may start before its predecessor exits. */
    PRESENCE_OVERLAP_MS = 4000,
};

/* A member whose answer is missing or may be incomplete. */
struct presence_gap {
    char member[136];
    const char *reason; /* a constant, such as "does not reply" */
};

/* A zeroed map is empty. Fill `names.key`, the hash seed, with random bytes before adding a row. */
struct presence_map {
    struct presence_gap gaps[CA_MEMBERS_MAX];
    uint32_t gap_count;
    bool lacks_endpoints; /* this client has no endpoint for some members */
    bool is_starting;     /* every member that has answered has just started */
    uint64_t now_ns;      /* the latest log time that any member has reported */
    /* No member has let followers defer their positions after this log time; 0 if unknown. */
    uint64_t deferred_ns;
    struct string_table names;
    struct bytes newest, processes;
};

/* What the members together have heard from the watchers that use one name. */
struct presence_contact {
    uint64_t age_ms;    /* time since any member heard from the name; UINT64_MAX if never */
    uint32_t processes; /* number of processes polling concurrently; above 1 for cloned machines */
};

/* Records that a member last heard from `process`, a watcher named `name`, `age_ms` ago. `known_ms`
 * is the time since that member first heard from the process. */
void presence_map_add(struct presence_map *presence, const char *name, uint64_t process,
                      uint64_t age_ms, uint64_t known_ms);
void presence_map_add_gap(struct presence_map *presence, const char *member, const char *reason);
struct presence_contact presence_map_find(const struct presence_map *presence, const char *name);
void presence_map_close(struct presence_map *presence);

#endif
