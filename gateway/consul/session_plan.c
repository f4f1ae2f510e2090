#include "gateway/consul/session_plan.h"

#include "common/text.h"
#include "gateway/consul/kv_ops.h"
#include "gateway/consul/layout.h"
#include "gateway/consul/session_record.h"

enum {
    /* The maximum number of locked keys that one put unlocks or deletes. A put can have only a
     * limited number of conditions, and needs one for each of these keys, plus a few for the keys
     * that store the session itself. */
    KEYS_PER_PLAN = 60,
    /* Unlocking a key rewrites its whole value, so a plan stops adding keys once it has read more
     * than this many bytes. */
    BYTES_PER_PLAN = 256 << 10,
};

struct session_keys {
    struct plan_key *alive, *record;
};

/* Reads the two keys that store a session: the `alive` key, which exists until the session ends,
 * and the record with the session's settings. Callers may assume that an ended session never
 * becomes alive again, and that the record of a live session never changes. */
static enum err read_session(struct plan *plan, struct span id, struct session_keys *keys)
{
    char name[CONSUL_NAME_MAX];
    TRY(plan_read(plan, SPAN_TEXT(consul_alive_key(id, name)), &keys->alive));
    return plan_read(plan, SPAN_TEXT(consul_session_key(id, name)), &keys->record);
}

static void write_empty(struct plan *plan, struct plan_key *key, uint64_t ttl_s)
{
    plan_write(plan, key, &(struct plan_value){0});
    key->ttl_s = ttl_s;
}

/* Returns true if session `id` still holds the lock on `key`. Each lock is also recorded in a
 * separate `held` key (layout.h), but that record can be outdated: writing or deleting `key`
 * through the native API breaks the lock and leaves the `held` key in place. */
static bool is_held(const struct plan_key *key, struct span id)
{
    return key->exists && span_is(id, key->value.session);
}

void session_plan_create(struct plan *plan, struct span id, struct span record)
{
    char name[CONSUL_NAME_MAX];
    plan_write(plan, plan_assume_absent(plan, SPAN_TEXT(consul_session_key(id, name))),
               &(struct plan_value){.data = record});
    write_empty(plan, plan_assume_absent(plan, SPAN_TEXT(consul_alive_key(id, name))),
                session_record_terms(record).life_s);
}

enum err session_plan_renew(struct plan *plan, struct span id, const struct plan_key **record)
{
    struct session_keys keys;
    *record = NULL;
    TRY(read_session(plan, id, &keys));
    if (!keys.alive->exists || !keys.record->exists)
        return ERR_NONE;
    if (!session_record_allows(keys.record->value.data, plan->rights))
        return plan_fail(plan, ERR_DENIED, "the session was created by another token");
    uint64_t life_s = session_record_terms(keys.record->value.data).life_s;
    if (life_s > 0)
        write_empty(plan, keys.alive, life_s);
    *record = keys.record;
    return ERR_NONE;
}

/* ---- ending ---------------------------------------------------------------------------------- */

static bool may_write(const struct plan *plan, const struct plan_key *key)
{
    char wrong[PLAN_WRONG_MAX];
    const struct kv_op deletion = {.verb = KV_DELETE, .key = key->name};
    return kv_op_allow(&deletion, plan->rights, wrong) == ERR_NONE;
}

static enum err allow_force_unlock(struct plan *plan, struct span id, const struct plan_list *held)
{
    bool holds_any = false, may_write_all = true;
    for (uint32_t i = 0; i < held->count && may_write_all; i++) {
        struct plan_key *key;
        TRY(plan_peek(plan, held->keys[i]->value.data, &key));
        holds_any |= is_held(key, id);
        may_write_all = !is_held(key, id) || may_write(plan, key);
    }
    if (holds_any && may_write_all)
        return ERR_NONE;
    return plan_fail(plan, ERR_DENIED,
                     "the session was created by another token; it can be destroyed only while it "
                     "holds keys, by a token that may write them all");
}

enum err session_plan_destroy(struct plan *plan, struct span id)
{
    char prefix[CONSUL_NAME_MAX];
    struct session_keys keys;
    TRY(read_session(plan, id, &keys));
    bool is_allowed = session_record_allows(keys.record->value.data, plan->rights);
    if (!keys.alive->exists)
        return is_allowed ? session_plan_clean(plan, id) : ERR_NONE;
    SCOPED(plan_list)
    held = {.prefix = SPAN_TEXT(consul_held_prefix(id, prefix)), .limit = is_allowed ? 1 : 0};
    TRY(plan_list(plan, &held));
    if (!is_allowed)
        TRY(allow_force_unlock(plan, id, &held));
    plan_remove(plan, keys.alive);
    plan->has_more = held.count > 0;
    if (!plan->has_more && keys.record->exists)
        plan_remove(plan, keys.record);
    return ERR_NONE;
}

static void free_key(struct plan *plan, struct plan_key *key, const struct session_terms *terms)
{
    char name[CONSUL_NAME_MAX];
    struct plan_value released = key->value;
    released.session[0] = '\0';
    if (terms->deletes)
        plan_remove(plan, key);
    else
        plan_write(plan, key, &released);
    if (terms->delay_s > 0)
        write_empty(plan, plan_assume_absent(plan, SPAN_TEXT(consul_delay_key(key->name, name))),
                    terms->delay_s);
}

/* Lists the session's locks into `held`, and unlocks or deletes each locked key. Does nothing if
 * the session is alive. With `deletes_record`, also deletes the session record once no keys
 * remain. */
static enum err clean(struct plan *plan, struct span id, struct plan_list *held,
                      bool deletes_record)
{
    struct session_keys keys;
    TRY(read_session(plan, id, &keys));
    if (keys.alive->exists)
        return ERR_NONE;
    const struct session_terms terms = session_record_terms(keys.record->value.data);
    TRY(plan_list(plan, held));
    uint32_t done = 0;
    for (; done < held->count; done++) {
        struct plan_key *key;
        TRY(plan_read(plan, held->keys[done]->value.data, &key));
        if (done > 0 && plan->bytes > BYTES_PER_PLAN)
            break;
        if (is_held(key, id))
            free_key(plan, key, &terms);
        plan_remove(plan, held->keys[done]);
    }
    plan->part_count = done;
    plan->has_more = held->has_more || done < held->count;
    if (deletes_record && !plan->has_more && keys.record->exists)
        plan_remove(plan, keys.record);
    return ERR_NONE;
}

enum err session_plan_clean(struct plan *plan, struct span id)
{
    char prefix[CONSUL_NAME_MAX];
    SCOPED(plan_list)
    held = {.prefix = SPAN_TEXT(consul_held_prefix(id, prefix)),
            .limit = plan_part_max(plan, KEYS_PER_PLAN)};
    return clean(plan, id, &held, true);
}

enum err session_plan_clean_one(struct plan *plan, struct span id, const char *after,
                                char last[CONSUL_NAME_MAX])
{
    char prefix[CONSUL_NAME_MAX];
    SCOPED(plan_list)
    held = {
        .prefix = SPAN_TEXT(consul_held_prefix(id, prefix)), .after = SPAN_TEXT(after), .limit = 1};
    enum err err = clean(plan, id, &held, false);
    if (held.count == 0 || !span_to_string(last, CONSUL_NAME_MAX, held.keys[0]->name))
        last[0] = '\0';
    return err;
}
