/* plan.h - PURE: collects reads and writes of keys into one conditional put.
 *
 * A plan is an optimistic transaction. It reads keys through a struct plan_source, and its reads
 * see its own earlier writes. It yields one change for each key that it wrote, and a condition for
 * each key or prefix that it read, so the put takes effect only if nothing has changed since. It
 * checks no permissions. Consul's operations are in kv_ops.h, and plan_run.h connects a plan to the
 * cluster. */
#ifndef GATEWAY_CONSUL_PLAN_H
#define GATEWAY_CONSUL_PLAN_H

#include "common/hash_table.h"
#include "gateway/consul/layout.h"
#include "gateway/http/tokens.h"

enum { PLAN_WRONG_MAX = 1536, PLAN_BYTES_MAX = 64 << 20 };

/* Consul's fields of a key. The data is borrowed. */
struct plan_value {
    struct span data;
    uint64_t flags, locks;
    uint64_t created_id; /* 0 if the key is created by this plan */
    /* The session named in the key's headers; plan_holder checks whether it still holds the
     * lock. */
    char session[CONSUL_ID_SIZE + 1];
};

/* A key as the plan sees it. It is valid until the plan is closed. */
struct plan_key {
    struct span name; /* followed by a NUL */
    bool exists;
    bool is_written; /* this plan writes or deletes the key */
    uint64_t id;     /* id of the change that was read; 0 if the key was absent */
    struct plan_value value;
    bool has_unchecked_lock; /* see plan_holder */
    /* The TTL to write, which the caller sets after plan_write. 0 keeps the key's existing TTL. */
    uint64_t ttl_s;

    /* Only for plan.c. */
    struct hash_link link;
    struct bytes row; /* the change that was read */
    bool has_condition, is_covered, was_private;
    uint32_t position; /* index of the key's change in the put */
};

/* Called for each row that a plan_source reads. Returns false to stop the iteration. The row is
 * borrowed during the call. */
typedef bool plan_visit(void *visitor, const struct ca_row *row);

/* The callbacks through which a plan reads keys. Their errors are passed on unchanged. Keys and
 * prefixes are followed by a NUL. */
struct plan_source {
    /* Visits the newest change of a key, if the key exists. After ERR_DENIED for a `held` key (the
     * record of a lock; see layout.h), the source is still usable. */
    enum err (*key)(void *owner, struct span key, plan_visit *visit, void *visitor);
    /* Visits the keys under a prefix that sort after `after`, in order. Sets *id to a change id
     * such that the visited keys reflect at least all changes up to that id. */
    enum err (*walk)(void *owner, struct span prefix, struct span after, plan_visit *visit,
                     void *visitor, uint64_t *id);
    /* Finds out whether an absent key was marked as private (private_mark.h) when it was
     * deleted. */
    enum err (*was_private)(void *owner, struct span key, bool *is_private);
    void *owner;
};

/* The caller sets `source` and `rights`, and zeroes the rest. */
struct plan {
    const struct plan_source *source;
    const struct rights *rights; /* identifies the writer; NULL if there is no token */
    /* Set by the code that builds the plan if work remains for another plan after this put. */
    bool has_more;
    /* If true, the put has a change for every write to a key, not only for the last write. */
    bool keeps_versions;
    /* For an operation that can be split over several plans: the code that builds the plan handles
     * at most plan_part_max() keys, and stores their number in `part_count`. If the put is too
     * large, the code that runs the plan (the runner) lowers `part_max` and builds the plan again.
     * A `part_max` of 0 means no limit. */
    uint32_t part_count, part_max;
    uint32_t change_count;
    uint64_t history;  /* the history id for the put's conditions, or 0; set by the runner */
    uint64_t first_id; /* id of the put's first change; set by the runner after success */
    size_t bytes;      /* size of the keys that were read, or of the reply if that is larger */
    char wrong[PLAN_WRONG_MAX];

    /* Only for plan.c. */
    struct hash_table keys;
    struct plan_prefix *prefixes;
    struct bytes versions; /* encoded changes that later changes in the same put replace */
    uint32_t version_count;
};

void plan_close(struct plan *plan);

static inline uint32_t plan_part_max(const struct plan *plan, uint32_t wanted)
{
    return plan->part_max > 0 && plan->part_max < wanted ? plan->part_max : wanted;
}

/* Writes an error message into `wrong` and returns `err`. */
MUST_USE enum err plan_fail(struct plan *plan, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Reads a key, which may be absent, and makes the put conditional on the key not having changed.
 * Returns an error of the source, or ERR_LIMIT if the keys read exceed PLAN_BYTES_MAX. */
MUST_USE enum err plan_read(struct plan *plan, struct span name, struct plan_key **key);

/* Like plan_read, but adds no condition. Use it for a key that never changes or that another
 * condition covers. */
MUST_USE enum err plan_peek(struct plan *plan, struct span name, struct plan_key **key);

/* The caller sets the members above `keys`, and plan_list fills in the rest. */
struct plan_list {
    struct span prefix, after;
    uint32_t limit;    /* the maximum number of keys to read; 0 means all */
    bool omits_data;   /* discard the values, e.g. because the keys will be deleted */
    bool is_unguarded; /* add no condition on the prefix or keys to the put */

    struct plan_key **keys; /* the keys that exist, in order */
    uint32_t count;
    bool has_more;
};

void plan_list_close(struct plan_list *list);

/* Lists keys, and makes the put depend on the prefix. The cluster supports no condition on the
 * empty prefix, so in that case the put depends on each listed key instead. Hidden keys (see
 * consul_key_is_hidden) are listed only if the prefix itself is hidden. Errors are those of
 * plan_read. */
MUST_USE enum err plan_list(struct plan *plan, struct plan_list *list);

/* Returns the plan's entry for a key that the caller will overwrite or delete. The key is not read,
 * and no condition is added. A key that the plan has not seen before is treated as absent. */
struct plan_key *plan_assume_absent(struct plan *plan, struct span name);

/* Gives a key a value, whose data must outlive the plan. Tags and other metadata are kept. */
void plan_write(struct plan *plan, struct plan_key *key, const struct plan_value *value);
void plan_remove(struct plan *plan, struct plan_key *key);

/* Looks up whether an absent key was private when it was deleted, so that it is private again when
 * the plan recreates it. Call this before the first plan_write of a key that clients can see.
 * Returns an error of the source. */
MUST_USE enum err plan_recall_mark(struct plan *plan, struct plan_key *key);

/* Sets `*change` to the name and metadata that the key had when it was read, without the data. For
 * an absent key, only the name is set. */
void plan_old_change(const struct plan_key *key, struct change *change);

/* Drops all changes. Only plan_close may follow. */
void plan_discard(struct plan *plan);

/* ---- locks ----------------------------------------------------------------------------------- */

/* Sets *session to the session that holds the lock on a key, or to "". The string is borrowed from
 * the key, and changes with it. A lock is valid only while its `held` key exists (layout.h). If the
 * key's header names a session but the `held` key is missing, `key->value.session` is cleared. If
 * the gateway may not read the `held` key, the header is trusted, and `has_unchecked_lock` is
 * set. */
MUST_USE enum err plan_holder(struct plan *plan, struct plan_key *key, const char **session);

/* These functions write and delete the `held` key that records a session's lock on `key`. They do
 * not change `key` itself. */
void plan_add_held(struct plan *plan, const char *session, const struct plan_key *key);
void plan_remove_held(struct plan *plan, const char *session, const struct plan_key *key);

/* ---- the put --------------------------------------------------------------------------------- */

/* Appends the body of the put, for a plan with changes. Returns ERR_LIMIT if it has too many
 * changes or conditions. */
MUST_USE enum err plan_encode(struct plan *plan, struct bytes *body);

/* Returns the id of the change that the plan wrote for a key. `plan->first_id` must already be
 * set. */
uint64_t plan_written_id(const struct plan *plan, const struct plan_key *key);

#endif
