/* release.h - reads and aborts the staged release of a prefix.
 *
 * release_plan.h explains the plan, the stages and the promotion. The body of a release is its list
 * of changes, which is stored in slices (release_body.h). Use a linearizable handle. Functions that
 * return enum ca_code leave the detail in ca_last_error. */
#ifndef DELIVERY_RELEASE_RELEASE_H
#define DELIVERY_RELEASE_RELEASE_H

#include "delivery/rollout/consumer_states.h"
#include "delivery/rollout/presence_map.h"
#include "delivery/format/release_body.h"
#include "delivery/release/release_rules.h"

/* A zeroed release is empty. */
struct release {
    bool has_plan; /* false if no plan is stored, or its format is unknown */
    struct release_plan plan;
    uint64_t change, written_ns; /* id and log time of the plan's last write; 0 if absent */
    uint64_t history, head;      /* the cluster's history id and head, read after the plan */
    /* From release_read_reports, in the order of the consumers' names. */
    struct release_report *reports;
    size_t report_count;
    /* The number of machines that signed off (left the fleet) during another release. They are not
     * in `reports`. */
    size_t signed_off_count;
    struct consumer_list consumers; /* owns the strings in `reports` */
};

/* Reads the stored plan into `release`, replacing the previous plan. A missing plan is not an
 * error. */
enum ca_code release_read(struct release *release, struct ca *ca, const char *prefix);

/* Reads the machine lists of a large release. Until then, its plan has no machines. */
enum ca_code release_read_machines(struct release *release, struct ca *ca, const char *prefix);

/* Reads what the machines have answered to the plan that was written as `change`.
 * release_read_reports is for the release that was read last, and release_read_answers for the
 * release `id`. */
enum ca_code release_read_reports(struct release *release, struct ca *ca, const char *prefix,
                                  uint64_t change);
enum ca_code release_read_answers(struct release *release, struct ca *ca, const char *prefix,
                                  const char *id, uint64_t change);

/* Sets `is_silent` in the reports of machines that no member has heard from recently. `age_ms` is
 * the time since `presence` was read from the members. */
void release_apply_presence(struct release *release, const struct presence_map *presence,
                            uint64_t age_ms);

/* For status output: reads the machines of the plan that was read last, their reports, and whether
 * the members still hear from them. */
enum ca_code release_read_status(struct release *release, struct ca *ca, const char *prefix);
void release_close(struct release *release);

bool release_is_open(const struct release *release);

/* Returns the name of the plan's state, or "void" for a plan that was still open when the cluster
 * was restored. */
const char *release_state(const struct release *release);

/* Returns "ready", "checking", "left_out" or "silent" while the publisher is asking which machines
 * are ready; "passed", "failed", "trying", "silent" or "left" for an admitted machine;
 * "unaffected"; "waiting" for a machine of a later stage or round, and "left_out" for a machine
 * that no stage includes. Returns "idle" if the release is not open. */
const char *release_machine_state(const struct release *release,
                                  const struct release_report *report);

/* Writes the array `machines`, with `name`, `state`, `stage` and `failure` for each machine, into
 * an open JSON object. */
void release_write_machines(const struct release *release, struct json_out *json);

/* Writes id, state, stage, reason, passed, awaits_approval, base, written, written_time, bake_s,
 * stages (`stage`, `machines`) and machines into an open JSON object. */
void release_write_status(const struct release *release, struct json_out *json);

/* A function that reads one slice: ca_get_key or release_watch_slice. The reply to
 * release_watch_slice is compressed and shared between readers, but is never linearizable. */
typedef enum ca_code release_slice_reader(struct ca *ca, const char *key, struct ca_page **page);
release_slice_reader release_watch_slice;

/* Calls `visit` for each change of the body, in bounded memory. `visit` may be NULL, and the change
 * is borrowed during the call. `*is_complete` is false if the slices are missing or do not match
 * the plan; the caller must then discard what it has visited. */
enum ca_code release_read_body(struct ca *ca, const char *prefix, const struct release_plan *plan,
                               release_slice_reader *read_slice,
                               void (*visit)(void *owner, const struct change *change), void *owner,
                               bool *is_complete);

/* Builds the change that stores a plan. It borrows from `storage`. */
void release_plan_change(const char *prefix, const struct release_plan *plan, struct bytes *storage,
                         struct change *change);

/* These functions write an action's plan or one slice, on the condition that `plan_change` is still
 * the last change of the plan's key. Both return the code in `result`, which is CA_CONFLICT if the
 * condition fails. Write slices in ascending order. release_put_plan also writes the machine lists
 * if `action->writes_lists` is set. */
enum ca_code release_put_plan(struct ca *ca, const char *prefix,
                              const struct release_action *action, struct ca_result *result);
enum ca_code release_put_slice(struct ca *ca, const char *prefix, uint64_t plan_change,
                               const struct release_slice *slice, struct ca_result *result);

/* Deletes all slices and lists, if `plan_change` is still the last change of the plan's key. */
enum ca_code release_delete_body(struct ca *ca, const char *prefix, uint64_t plan_change,
                                 struct ca_result *result);

/* Deletes the prefix's marker key (prefix_marker.h) if it is older than the change `before` and is
 * only a claim, which means that its writer has changed no key. An interrupted large promotion
 * leaves such a claim. `result->last_id` is 0 if nothing was deleted. */
enum ca_code release_delete_claim(struct ca *ca, const char *prefix, uint64_t before,
                                  struct ca_result *result);

struct release_abort {
    const char *id;     /* only this release; NULL: any */
    const char *reason; /* stored in the aborted plan */
    bool keeps_claim;   /* set if the caller deletes the claim marker with its own changes */
    /* The results. The outcome is RELEASE_OUTCOME_ABORTED even if the release was already
     * aborted. */
    enum release_outcome outcome;
    char aborted_id[RELEASE_ID_SIZE]; /* set only if this call aborted the release */
    char found_id[RELEASE_ID_SIZE];   /* id of the stored plan, if any */
    uint64_t found_change;            /* the change that wrote the stored plan */
    struct ca_error error;
};

/* Aborts the release if it is open, and deletes its body and any claim marker that it has left.
 * Returns the code of `request->error`. */
enum ca_code release_abort(struct ca *ca, const char *prefix, struct release_abort *request);

#endif
