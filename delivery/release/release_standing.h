/* release_standing.h - PURE: what the reports of the machines mean for the plan of a release.
 *
 * What the publisher does about it is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_STANDING_H
#define DELIVERY_RELEASE_RELEASE_STANDING_H

#include "delivery/format/release_plan.h"
#include "delivery/rollout/rollout.h"

/* The answer of a machine: ROLLOUT_BEHIND is silence. */
struct release_report {
    char name[RELEASE_NAME_SIZE]; /* without RELEASE_CONSUMER_SUFFIX */
    enum rollout_state state;
    const char *failure; /* may be NULL */
    uint64_t answers;    /* enum release_answer; 0 unless they are about this release */
    const char *detail;  /* the reason that came with them, or NULL */
    bool is_silent;      /* the cluster no longer hears from it */
    /* For the caller, to decide that. */
    bool has_heartbeats;
    uint64_t age_ms;
};

/* What a plan and a report together say about a machine. */
enum release_standing {
    /* During a call. */
    RELEASE_STANDING_READY,
    RELEASE_STANDING_CHECKING,
    RELEASE_STANDING_SILENT,
    RELEASE_STANDING_LEFT_OUT, /* also later, if it was not ready */
    /* Admitted machines. */
    RELEASE_STANDING_TRYING, /* it has not answered this plan */
    RELEASE_STANDING_PASSED,
    RELEASE_STANDING_FAILED,
    RELEASE_STANDING_LEFT,
    /* The other machines that were ready. */
    RELEASE_STANDING_WAITING,
    RELEASE_STANDING_UNAFFECTED,
    RELEASE_STANDING_DROPPED, /* it went away before it switched */
};

/* Where a machine is after an abort. */
enum release_return {
    RELEASE_RETURN_NEEDLESS, /* it has not switched */
    RELEASE_RETURN_PENDING,
    RELEASE_RETURN_HEALTHY,
    RELEASE_RETURN_UNHEALTHY, /* see `detail` of its report */
    RELEASE_RETURN_UNKNOWN,   /* it has stopped, is silent, or cannot give this answer */
};

/* The answers of the admitted machines of a running plan, or of all machines during the call. */
struct release_tally {
    uint64_t total, passed, failed, silent;
    const struct release_report *first_failed;   /* or NULL */
    uint64_t checking;                           /* of `silent`, during a call */
    uint64_t waiting, unaffected, dropped, left; /* these are not part of `total` */
};

struct release_tally release_rules_tally(const struct release_plan *plan,
                                         const struct release_report *reports, size_t count);

/* `report` is NULL if the consumer of the machine does not exist. */
enum release_standing release_rules_standing(const struct release_plan *plan, const char *name,
                                             const struct release_report *report);
/* The same without a search. `machine` is NULL for a machine that the plan does not list. */
enum release_standing release_rules_standing_of(const struct release_plan *plan,
                                                const struct release_machine *machine,
                                                const struct release_report *report);
enum release_return release_rules_return(const struct release_plan *plan, const char *name,
                                         const struct release_report *report);

/* Returns why a machine is left out, has dropped out or has failed. Borrowed from `report`, which
 * may be NULL. */
const char *release_rules_reason(const struct release_report *report);

/* Returns true during a call, unless the machine was admitted before it. */
bool release_rules_is_called(const struct release_plan *plan, const char *name);

/* Returns the report, or NULL, of each machine of the plan. The caller frees the array. */
const struct release_report **release_rules_match(const struct release_plan *plan,
                                                  const struct release_report *reports,
                                                  size_t count);

#endif
