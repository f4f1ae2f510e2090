/* keys.h - keys in the simulator: conditions on prefixes, forgotten deletions and expiry.
 *
 * key_puts.c writes keys, key_store.c is what the storage of a node has of them, and key_checks.c
 * compares each decision of apply with a model that forgets nothing. All of it is off, and draws no
 * random numbers, in a world whose key_percent is 0. */
#ifndef TESTS_SIM_KEYS_H
#define TESTS_SIM_KEYS_H

#include "storage/apply/apply.h"
#include "storage/apply/expiry.h"
#include "storage/apply/retention.h"

enum { SIM_KEYS = 12, SIM_KEY_TAGS = 2 };

/* The newest change of a key. */
struct sim_key {
    struct key_version version;
    uint32_t tags;        /* one bit for each tag */
    struct expiry expiry; /* its ttl_s is 0 if the key has no TTL */
};

/* The keys on one node. */
struct key_store {
    struct sim_key applied[SIM_KEYS]; /* as the state thread knows them */
    struct sim_key stored[SIM_KEYS];  /* the rows of state.db */
    uint64_t stored_index, stored_id, stored_forgotten_id;
    uint64_t flush_one_in, remove_one_in; /* of the entries; they differ between nodes */
    uint32_t ballast;                     /* see world.key_ballast */
};

/* What a run of many seeds must have seen. */
enum key_event {
    KEY_PREFIX_HELD,
    KEY_PREFIX_CHANGED,
    KEY_LEVEL_TOO_LOW,
    KEY_TAGS_STALE,
    KEY_OTHER_HISTORY,
    KEY_FORGOTTEN,
    KEY_EXPIRED,
    KEY_RENEWED_IN_TIME,
    KEY_EVENT_COUNT
};

/* The keys after the newest entry that any node has applied. */
struct key_model {
    struct sim_key keys[SIM_KEYS];
    uint64_t applied_ms[SIM_KEYS]; /* true time at which the first node applied the change */
    uint64_t index, history, feature_level, forgotten_id;
    bool is_paused;
    uint64_t events[KEY_EVENT_COUNT], over_limit, large_prefixes;
};

struct world;

/* ---- key_puts.c ------------------------------------------------------------------------------ */

struct span sim_key_name(uint32_t number);

/* Returns the number of a key, or SIM_KEYS if the name is not one of them. */
uint32_t sim_key_number(struct span name);

/* Convert between the bits of sim_key.tags and the tags of a change. */
void sim_key_tags(uint32_t bits, struct texts *tags);
uint32_t sim_key_tag_bits(const struct texts *tags);

/* Proposes a random put or import of keys at this node. No client waits for it. */
void key_puts_step(struct world *world, uint32_t node);

/* Proposes a renewal of a key whose expiry was just decided, or an import, which pauses expiry.
 * The answer of storage, which has the expiry, is delayed a little. */
void key_puts_race(struct world *world, uint32_t node, uint32_t number);

/* Proposes a put of one key. A `ttl_s` of 0 means no TTL. */
void key_puts_write(struct world *world, uint32_t node, uint32_t number, uint64_t ttl_s);

/* ---- key_store.c ----------------------------------------------------------------------------- */

void key_store_open(struct world *world, struct key_store *store);

/* Writes the changes of an effect into `keys`. Their TTLs are dropped unless `with_ttl`. */
void sim_keys_update(struct sim_key keys[SIM_KEYS], const struct effect *effect, bool with_ttl);

/* The `key` and `walk` of struct apply_source. */
void key_store_load(const struct key_store *store, struct span key, struct key_version *version,
                    struct texts *tags);
void key_store_walk(const struct key_store *store, struct span from, key_visitor *visit,
                    void *visitor);

/* Takes the effect of the entry that was just applied, and sometimes writes to state.db. */
void key_store_on_applied(struct world *world, uint32_t node, const struct effect *effect);

/* These two answer MAY_CUT as storage/removal_service.c does. The first returns the forgotten_id
 * for a trim, or 0. The second returns again_ms. */
uint64_t key_store_forgettable(struct world *world, uint32_t node);
uint64_t key_store_expire(struct world *world, uint32_t node, const struct message_may_cut *request,
                          struct expiry_batch *batch);

/* ---- key_checks.c ---------------------------------------------------------------------------- */

const char *key_event_name(enum key_event event);

/* Checks an entry that the node has just applied, if it is the first to do so. `effect` is zeroed
 * if the entry has none. */
void key_checks_on_applied(struct world *world, uint32_t node, const struct entry *entry,
                           const struct effect *effect);

/* Returns true if a key has a TTL that counts. */
bool key_checks_has_ttl(const struct world *world);

#endif
