/* release_plan.h - PURE: the plan of a staged release, and the keys that hold it.
 *
 * For the prefix web/, the plan is the JSON value of .release/web//plan. The changes wait beside it
 * (release_body.h) until they are promoted, and so do the machines of a large release
 * (release_roster.h). What a publisher does next is in release_rules.h.
 *
 * A machine NAME watches the plan's key as the consumer NAME.release, and answers with reports:
 *
 *   plan                      acknowledged                  failure
 *   none, or not open         the machine exists            -
 *   calling                   it is ready                   it is left out
 *   running, if admitted      it has passed this plan       its trial has failed
 *   running, for the others   ignored                       it has dropped out
 *
 * If the plan asks for them, the flags of a report say more; see release_answer.h. */
#ifndef DELIVERY_FORMAT_RELEASE_PLAN_H
#define DELIVERY_FORMAT_RELEASE_PLAN_H

#include "common/err.h"
#include "common/hash.h"
#include "delivery/format/release_answer.h"
#include "delivery/format/state_digest.h"
#include "protocol/log/change.h"

#define RELEASE_ROOT            ".release/"
#define RELEASE_CONSUMER_SUFFIX ".release"

enum {
    RELEASE_FORMAT = 1,
    RELEASE_KEY_SIZE = CHANGE_KEY_MAX + 1,
    RELEASE_PREFIX_MAX = CHANGE_KEY_MAX - 32, /* leaves room for the rest of each key */
    RELEASE_ID_SIZE = 17,                     /* 16 hex digits */
    RELEASE_NAME_SIZE = 129,
    RELEASE_REASON_SIZE = 512,
    RELEASE_STAGES_MAX = 32,
    RELEASE_STAGES_SIZE = 1024,
    RELEASE_MESSAGE_SIZE = 1025,
    RELEASE_WRITER_SIZE = 257,
    RELEASE_LISTS_MAX = 10000,
};

/* The legal transitions are in release_state_may_follow. */
enum release_state {
    RELEASE_STATE_CALLING,  /* the publisher asks which machines are ready; none may switch */
    RELEASE_STATE_RUNNING,  /* the admitted machines try the change */
    RELEASE_STATE_PROMOTED, /* the change was written to the prefix */
    RELEASE_STATE_ABORTED,  /* the machines revert */
};

/* Why a release was aborted. */
enum release_cause {
    RELEASE_CAUSE_NONE,
    RELEASE_CAUSE_REQUEST, /* release abort, the console, or a plain publish or rollback */
    RELEASE_CAUSE_FAILED,
    RELEASE_CAUSE_SILENT,
    RELEASE_CAUSE_TOO_FEW,
    RELEASE_CAUSE_CHANGED,    /* the prefix */
    RELEASE_CAUSE_INCOMPLETE, /* the body */
    RELEASE_CAUSE_REJECTED,   /* the cluster did not accept the body or the promotion */
    RELEASE_CAUSE_SHRUNK,     /* too many machines have dropped out or left */
    RELEASE_CAUSE_UNTESTED,   /* no machine is known to be affected, and some have not answered */
};

/* If no admitted machine is affected by the change, the others render it without switching. */
enum release_survey { RELEASE_SURVEY_NONE, RELEASE_SURVEY_OPEN, RELEASE_SURVEY_DONE };

/* Identifies a state of a prefix. Every key counts, also one with a TTL. Any write changes one of
 * the two numbers, which is all that an earlier release compares. */
struct release_fingerprint {
    uint64_t keys, highest_id;
    bool has_digest;
    struct state_digest digest; /* the shared one */
};

/* What has become of a machine that was ready at the call. */
enum release_role {
    RELEASE_ROLE_WAITING,
    RELEASE_ROLE_ADMITTED, /* only these may try the change */
    RELEASE_ROLE_UNAFFECTED,
    RELEASE_ROLE_DROPPED,   /* it went away while it was waiting */
    RELEASE_ROLE_WITHDRAWN, /* it went away after its admission, but before it switched */
    RELEASE_ROLE_LEFT,      /* it signed off on the new version, without having failed */
};

struct release_machine {
    char name[RELEASE_NAME_SIZE]; /* without RELEASE_CONSUMER_SUFFIX */
    uint32_t stage; /* that adds it, or is expected to; the first is 1, and 0 is none */
    enum release_role role;
    uint32_t place; /* in a release with lists; the first is 1 */
};

/* The machines with `count` consecutive places. */
struct release_range {
    uint32_t first, count, stage;
    enum release_role role;
};

/* A zeroed plan is empty. Only `machines` and `ranges` are allocated. */
struct release_plan {
    char id[RELEASE_ID_SIZE];
    enum release_state state;
    uint32_t stage;  /* from 1; 0 during the first call. A later call keeps it. */
    bool has_passed; /* it waits for `release approve`, or after the last stage for `promote` */
    bool skips_to_promotion; /* by `release promote`: this stage has no bake, and is the last */
    enum release_cause cause;
    char reason[RELEASE_REASON_SIZE];

    char stages[RELEASE_STAGES_SIZE]; /* as given to --stages */
    uint64_t bake_s, wait_s, expire_s, expect, tolerate_percent;
    bool no_promote, is_large;

    /* An earlier publisher knows none of these, and drops them if it writes the plan. */
    char message[RELEASE_MESSAGE_SIZE], writer[RELEASE_WRITER_SIZE]; /* UTF-8; may be empty */
    uint64_t at_once;                                                /* 0: a stage is one round */
    bool is_at_once_percent, include_unhealthy;
    bool is_ordered; /* `machines` has all ready machines, and their stages may still change */
    bool asks;       /* for release_answer.h; false after a call in which no machine has used it */
    enum release_survey survey;
    uint32_t approved; /* the last stage `approve` that was approved, or 0 */

    uint64_t history, base; /* the diff was read at the change `base` of this history */
    struct release_fingerprint fingerprint; /* at `base` */
    uint8_t tree[HASH_SIZE];                /* digest of the files and --delete */
    uint64_t slices;
    uint8_t sha256[HASH_SIZE]; /* of the body */

    /* In the order of their names. There are none during the first call, or after the promotion. */
    struct release_machine *machines;
    size_t machine_count;

    /* Format 2; see release_roster.h. */
    uint32_t list_count; /* 0: the plan itself names its machines */
    uint32_t last_place;
    struct release_range *ranges;
    size_t range_count; /* 0 unless the plan is packed */
};

/* One item of --stages. */
struct release_stage {
    struct span text;
    enum {
        RELEASE_STAGE_PATTERN,
        RELEASE_STAGE_COUNT,
        RELEASE_STAGE_PERCENT,
        RELEASE_STAGE_APPROVE
    } kind;
    uint64_t amount;
};

/* Write the key of the plan, which is also the prefix that a machine watches, and the key of a
 * slice or a list. `prefix` ends in a slash, and has at most RELEASE_PREFIX_MAX bytes. */
void release_plan_key(const char *prefix, char key[RELEASE_KEY_SIZE]);
void release_plan_slice_key(const char *prefix, uint64_t slice, char key[RELEASE_KEY_SIZE]);
void release_plan_list_key(const char *prefix, uint64_t list, char key[RELEASE_KEY_SIZE]);

/* Returns the prefix whose plan has this key, or an empty span. It is borrowed from `key`. */
struct span release_plan_prefix_of(struct span key);

/* Returns true for the watched prefix of a consumer NAME.release. It may be NULL. */
bool release_plan_is_watched(const char *watched_prefix);

/* Splits the value of --stages, from which `stages` borrow. Returns their number, or 0 if the text
 * is not valid. */
uint32_t release_plan_parse_stages(const char *text,
                                   struct release_stage stages[RELEASE_STAGES_MAX]);

/* Sets `at_once` from a number or a percentage. Returns false if the text is neither. */
bool release_plan_parse_at_once(struct release_plan *plan, const char *text);

/* Returns the current stage. Its text is empty during the first call. */
struct release_stage release_plan_current_stage(const struct release_plan *plan);

/* Returns true if the current stage is an `approve` that has not been approved. */
bool release_plan_awaits_approval(const struct release_plan *plan);

/* Returns the number of the last stage `approve`, or 0. */
uint32_t release_plan_last_approval(const struct release_plan *plan);

/* Adds a key with its newest change. */
void release_fingerprint_add(struct release_fingerprint *fingerprint, struct state_row row);

/* Returns true if no key was written in between, or if the digests show that none has changed. */
bool release_fingerprint_equal(struct release_fingerprint one, struct release_fingerprint other);

void release_plan_encode(const struct release_plan *plan, struct bytes *out);

/* Replaces `plan`. Returns false if the text is not a plan of RELEASE_FORMAT. */
bool release_plan_decode(struct release_plan *plan, struct span text);

/* Sets `ranges` of a plan that has only `last_place`. In the text, each range is a character for
 * the stage ('@' + stage), a letter for the role or '-' for places that are not in use, and the
 * number of places unless that is 1. Returns false if the text is not valid. */
bool release_plan_decode_ranges(struct release_plan *plan, struct span text);

/* Replaces `to` by a copy with its own machines. */
void release_plan_copy(struct release_plan *to, const struct release_plan *from);
void release_plan_close(struct release_plan *plan);

/* Adds a machine that is not yet listed. It is admitted if the plan has reached its stage. Call
 * release_plan_sort_machines after the last one. */
struct release_machine *release_plan_add_machine(struct release_plan *plan, struct span name,
                                                 uint32_t stage);
void release_plan_sort_machines(struct release_plan *plan);

/* Returns NULL if the machine is not listed. */
const struct release_machine *release_plan_find(const struct release_plan *plan, const char *name);
size_t release_plan_count(const struct release_plan *plan, enum release_role role);

/* Returns the number of admitted and waiting machines that a stage adds, also in a packed plan. */
uint64_t release_plan_count_added(const struct release_plan *plan, uint32_t stage);

/* Return true if this machine, or any, belongs to the current stage but waits for its round. */
bool release_plan_is_due(const struct release_plan *plan, const struct release_machine *machine);
bool release_plan_has_next_round(const struct release_plan *plan);

/* Returns the stage that adds a machine, or 0. */
uint32_t release_plan_stage_of(const struct release_plan *plan, const char *name);

/* Returns true if the machine is admitted. */
bool release_plan_is_admitted(const struct release_plan *plan, const char *name);

/* Returns true if the plan is calling or running, and is of this history. */
bool release_plan_is_open(const struct release_plan *plan, uint64_t history);

/* Returns how long a machine must be healthy before it acknowledges this plan. */
uint64_t release_plan_bake_s(const struct release_plan *plan);

/* Returns the TTL of the plan's key, or 0 if it has none. */
uint64_t release_plan_ttl_s(const struct release_plan *plan);

/* Returns true if a publisher would have replaced an open plan that was written `age_s` ago. */
bool release_plan_is_overdue(const struct release_plan *plan, uint64_t age_s);

/* Returns true if a publisher may replace a plan in the state `from` by one in the state `to`. */
bool release_state_may_follow(enum release_state from, enum release_state to);

/* The name in JSON, such as "running". */
const char *release_state_name(enum release_state state);

#endif
