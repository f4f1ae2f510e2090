/* release_standing.h - PURE: classifies each machine of a staged release, based on the plan and on
 * the machine's report.
 *
 * The publisher's next step is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_STANDING_H
#define DELIVERY_RELEASE_RELEASE_STANDING_H

#include "delivery/format/release_plan.h"
#include "delivery/rollout/rollout.h"

/* The answer of a machine. The state ROLLOUT_BEHIND means that the machine has not answered. */
struct release_report {
    char name[RELEASE_NAME_SIZE]; /* without RELEASE_CONSUMER_SUFFIX */
    enum rollout_state state;
    const char *failure; /* may be NULL */
    /* Flags of enum release_answer, or 0 if the machine's report is about another release. */
    uint64_t answers;
    const char *detail; /* the reason that came with `answers`, or NULL */
    bool is_silent;     /* the cluster no longer hears from the machine */
    /* The caller uses these two fields to determine `is_silent`. */
    bool has_heartbeats;
    uint64_t age_ms;
};

/* What a plan and a report together say about a machine. */
enum release_standing {
    /* These values apply during a roll call, in which the publisher asks which machines are
     * ready. */
    RELEASE_STANDING_READY,
    RELEASE_STANDING_CHECKING,
    RELEASE_STANDING_SILENT,
    RELEASE_STANDING_LEFT_OUT, /* the machine was not ready; also used after the roll call */
    /* These values apply to admitted machines, which may switch to the new version. */
    RELEASE_STANDING_TRYING, /* the machine has not answered this version of the plan */
    RELEASE_STANDING_PASSED,
    RELEASE_STANDING_FAILED,
    RELEASE_STANDING_LEFT,
    /* These values apply to the other machines that were ready at the roll call. */
    RELEASE_STANDING_WAITING,
    RELEASE_STANDING_UNAFFECTED,
    RELEASE_STANDING_DROPPED, /* the machine became unavailable before it switched */
};

/* A machine's progress in reverting after an abort. */
enum release_return {
    RELEASE_RETURN_NEEDLESS, /* the machine never switched to the new version */
    RELEASE_RETURN_PENDING,
    RELEASE_RETURN_HEALTHY,
    RELEASE_RETURN_UNHEALTHY, /* the report's `detail` gives the reason */
    RELEASE_RETURN_UNKNOWN,   /* the machine has stopped, is silent, or cannot report a revert */
};

/* Counts the answers of the admitted machines of a running plan, or of all machines during a roll
 * call. */
struct release_tally {
    uint64_t total, passed, failed, silent;
    const struct release_report *first_failed; /* NULL if no machine has failed */
    /* During a roll call, the number of `silent` machines that are still running their checks. */
    uint64_t checking;
    uint64_t waiting, unaffected, dropped, left; /* these counts are not part of `total` */
};

struct release_tally release_rules_tally(const struct release_plan *plan,
                                         const struct release_report *reports, size_t count);

/* Classifies the machine `name`. `report` is NULL if the consumer of the machine does not exist. */
enum release_standing release_rules_standing(const struct release_plan *plan, const char *name,
                                             const struct release_report *report);
/* Like release_rules_standing, for a machine that has already been looked up. `machine` is NULL for
 * a machine that the plan does not list. */
enum release_standing release_rules_standing_of(const struct release_plan *plan,
                                                const struct release_machine *machine,
                                                const struct release_report *report);
enum release_return release_rules_return(const struct release_plan *plan, const char *name,
                                         const struct release_report *report);

/* Returns why a machine is left out, has dropped out or has failed. The string is borrowed from
 * `report`, which may be NULL. */
const char *release_rules_reason(const struct release_report *report);

/* Returns true if a roll call is in progress and the machine `name` has to answer it. A machine has
 * to answer if it is waiting, has dropped out, or is not listed in the plan. */
bool release_rules_is_called(const struct release_plan *plan, const char *name);

/* Returns an array, parallel to `plan->machines`, with each machine's report or NULL. The caller
 * frees the array. */
const struct release_report **release_rules_match(const struct release_plan *plan,
                                                  const struct release_report *reports,
                                                  size_t count);

#endif
