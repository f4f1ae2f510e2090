/* release.h - reads and aborts the staged release of a prefix.
 *
 * Use a linearizable handle. Functions that return enum ca_code leave the detail in ca_last_error.
 */
#ifndef DELIVERY_RELEASE_RELEASE_H
#define DELIVERY_RELEASE_RELEASE_H

#include "delivery/rollout/consumer_states.h"
#include "delivery/rollout/presence_map.h"
#include "delivery/format/release_body.h"
#include "delivery/release/release_rules.h"

/* A zeroed release is empty. */
struct release {
    bool has_plan; /* false if there is none, or if it has another format */
    struct release_plan plan;
    uint64_t change, written_ns; /* of the plan's key; 0 if it does not exist */
    uint64_t history, head;      /* of the cluster, read after the plan */
    /* From release_read_reports, in the order of the consumers' names. */
    struct release_report *reports;
    size_t report_count;
    size_t signed_off_count;        /* during another release; they have no report */
    struct consumer_list consumers; /* owns their failures */
};

/* Reads the plan, and replaces the previous one. It is no error if there is none. */
enum ca_code release_read(struct release *release, struct ca *ca, const char *prefix);

/* Reads the lists of a large release, without which its plan has no machines. */
enum ca_code release_read_machines(struct release *release, struct ca *ca, const char *prefix);

/* Reads what the machines have answered to the plan that was written as `change`. The first
 * function is for the release that was read last, and the second for the release `id`. */
enum ca_code release_read_reports(struct release *release, struct ca *ca, const char *prefix,
                                  uint64_t change);
enum ca_code release_read_answers(struct release *release, struct ca *ca, const char *prefix,
                                  const char *id, uint64_t change);

/* Marks the reports of the machines that no member has heard, by a survey that is `age_ms` old. */
void release_apply_presence(struct release *release, const struct presence_map *presence,
                            uint64_t age_ms);

/* For a view: reads the machines of the plan that was read last, their reports and their presence.
 */
enum ca_code release_read_status(struct release *release, struct ca *ca, const char *prefix);
void release_close(struct release *release);

bool release_is_open(const struct release *release);

/* Returns the name of the plan's state, or "void" for one that was open before a restore. */
const char *release_state(const struct release *release);

/* Returns "ready", "checking", "left_out" or "silent" during the call; "passed", "failed",
 * "trying", "silent" or "left" for an admitted machine; "unaffected"; "waiting" for a machine of a
 * later stage or round, and "left_out" for one of none. Returns "idle" if the release is not open.
 */
const char *release_machine_state(const struct release *release,
                                  const struct release_report *report);

/* Writes machines (`name`, `state`, `stage`, `failure`) into an object that is open. */
void release_write_machines(const struct release *release, struct json_out *json);

/* Writes id, state, stage, reason, passed, awaits_approval, base, written, written_time, bake_s,
 * stages (`stage`, `machines`) and machines into an object that is open. */
void release_write_status(const struct release *release, struct json_out *json);

/* Either ca_get_key or release_watch_slice, whose reply is compressed and shared between readers,
 * but is never linearizable. */
typedef enum ca_code release_slice_reader(struct ca *ca, const char *key, struct ca_page **page);
release_slice_reader release_watch_slice;

/* Calls `visit` for each change of the body, in bounded memory. `visit` may be NULL, and the change
 * is borrowed during the call. `*is_complete` is false if the slices are not the body of the plan;
 * the caller must then discard what it has visited. */
enum ca_code release_read_body(struct ca *ca, const char *prefix, const struct release_plan *plan,
                               release_slice_reader *read_slice,
                               void (*visit)(void *owner, const struct change *change), void *owner,
                               bool *is_complete);

/* Builds the change that stores a plan. It borrows from `storage`. */
void release_plan_change(const char *prefix, const struct release_plan *plan, struct bytes *storage,
                         struct change *change);

/* Write the plan of an action, or a slice, if `plan_change` is the last change of the plan's key.
 * They return the code of `result`, which is CA_CONFLICT otherwise. Write slices in ascending
 * order. The first function also writes the lists, if the action says so. */
enum ca_code release_put_plan(struct ca *ca, const char *prefix,
                              const struct release_action *action, struct ca_result *result);
enum ca_code release_put_slice(struct ca *ca, const char *prefix, uint64_t plan_change,
                               const struct release_slice *slice, struct ca_result *result);

/* Deletes all slices and lists, on the same condition. */
enum ca_code release_delete_body(struct ca *ca, const char *prefix, uint64_t plan_change,
                                 struct ca_result *result);

/* Deletes the marker of the prefix if it is only a claim, and older than the change `before`. An
 * interrupted large promotion leaves one. `result->last_id` is 0 if nothing was deleted. */
enum ca_code release_delete_claim(struct ca *ca, const char *prefix, uint64_t before,
                                  struct ca_result *result);

struct release_abort {
    const char *id;     /* only this release; NULL: any */
    const char *reason; /* for the plan */
    bool keeps_claim;   /* for a caller that deletes it together with its own changes */
    /* The results. The outcome is RELEASE_OUTCOME_ABORTED also if it had been aborted earlier. */
    enum release_outcome outcome;
    char aborted_id[RELEASE_ID_SIZE]; /* empty unless this call has aborted it */
    char found_id[RELEASE_ID_SIZE];   /* of the plan that was stored, if any */
    uint64_t found_change;            /* that has written that plan */
    struct ca_error error;
};

/* Aborts the release if it is open, and deletes its body and its claim. Returns the code of
 * `request->error`. */
enum ca_code release_abort(struct ca *ca, const char *prefix, struct release_abort *request);

#endif
