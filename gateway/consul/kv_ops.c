#include "gateway/consul/kv_ops.h"

#include "common/text.h"
#include "gateway/consul/session_record.h"
#include "gateway/handlers/change_encode_json.h"
#include "protocol/log/conditions.h"

#include <stdio.h>

enum { ENTRY_JSON_BYTES = 128, QUOTED_MAX = CHANGE_KEY_MAX + 64 };

static const char *const verb_names[KV_UNKNOWN] = {
    [KV_SET] = "set",
    [KV_CAS] = "cas",
    [KV_LOCK] = "lock",
    [KV_UNLOCK] = "unlock",
    [KV_DELETE] = "delete",
    [KV_DELETE_CAS] = "delete-cas",
    [KV_DELETE_TREE] = "delete-tree",
    [KV_GET] = "get",
    [KV_GET_OR_EMPTY] = "get-or-empty",
    [KV_GET_TREE] = "get-tree",
    [KV_CHECK_INDEX] = "check-index",
    [KV_CHECK_SESSION] = "check-session",
    [KV_CHECK_NOT_EXISTS] = "check-not-exists",
};

struct quoted {
    char text[QUOTED_MAX];
};

static struct quoted quote(struct span text)
{
    struct quoted quoted;
    SCOPED(bytes) json = {0};
    json_out_text(&(struct json_out){.to = &json}, NULL,
                  SPAN(text.data, min_u64(text.size, QUOTED_MAX)));
    span_to_string(quoted.text, sizeof quoted.text, bytes_span(&json));
    return quoted;
}

static enum err refuse(struct plan *plan, const char *before, struct span key, const char *after)
{
    return plan_fail(plan, ERR_PRECONDITION, "%skey %s%s", before, quote(key).text, after);
}

static bool is_tree(enum kv_verb verb)
{
    return verb == KV_GET_TREE || verb == KV_DELETE_TREE;
}

/* ---- permissions ----------------------------------------------------------------------------- */

static enum err allow_deletion(struct span key, const struct rights *rights, char *wrong)
{
    const struct change deletion = {.has_key = true, .removes = true, .key = key};
    return change_encode_allow(&deletion, rights, wrong);
}

static enum err deny(const struct rights *rights, const char *what, char *wrong)
{
    snprintf(wrong, PLAN_WRONG_MAX, "the token %s needs %s", rights->name, what);
    return ERR_DENIED;
}

/* Returns `prefix`, with a slash appended if the token may not read it as given. Consul clients
 * drop the final slash, so a client whose token covers `app/` asks for `app`. */
static struct span readable_prefix(const struct rights *rights, struct span prefix,
                                   struct bytes *memory)
{
    if (rights_read_keys(rights, prefix))
        return prefix;
    bytes_assign(memory, prefix);
    bytes_append(memory, "/", 1);
    return bytes_span(memory);
}

/* Checks that the token may write the key. A write keeps the metadata of the key's previous
 * version, so the token must also be able to read that version. */
static enum err allow_edit(struct plan *plan, const struct plan_key *key)
{
    struct change change;
    if (plan->rights == NULL)
        return ERR_NONE;
    plan_old_change(key, &change);
    if (key->id != 0 && !rights_read_version(plan->rights, &change))
        return deny(plan->rights, "to read this key, in order to keep its metadata", plan->wrong);
    return change_encode_allow(&change, plan->rights, plan->wrong);
}

/* ---- sessions -------------------------------------------------------------------------------- */

/* Copies a session ID to `id` in lowercase, the form in which IDs are stored. Returns false if
 * `text` is not a valid session ID. */
static bool normalize_id(struct span text, char id[CONSUL_ID_SIZE + 1])
{
    if (!consul_id_is_valid(text))
        return false;
    for (size_t at = 0; at < text.size; at++)
        id[at] = (char)(text.data[at] >= 'A' ? text.data[at] | ('a' - 'A') : text.data[at]);
    id[text.size] = '\0';
    return true;
}

static bool is_session(struct span text, const char *holder)
{
    char id[CONSUL_ID_SIZE + 1];
    return normalize_id(text, id) ? strcmp(id, holder) == 0 : text.size == 0 && holder[0] == '\0';
}

static enum err allow_session(struct plan *plan, const char *id)
{
    char name[CONSUL_NAME_MAX];
    struct plan_key *record;
    if (plan->rights == NULL || plan->rights->write.all)
        return ERR_NONE;
    TRY(plan_peek(plan, SPAN_TEXT(consul_session_key(SPAN_TEXT(id), name)), &record));
    if (record->exists && session_record_allows(record->value.data, plan->rights))
        return ERR_NONE;
    return deny(plan->rights, "--write '*' to use the session of another token", plan->wrong);
}

/* Checks whether a session is alive, and makes the put conditional on the result. Returns
 * ERR_DENIED if the token may not use the session. */
static enum err find_alive(struct plan *plan, const char *id, bool *is_alive)
{
    char name[CONSUL_NAME_MAX];
    struct plan_key *alive;
    TRY(plan_read(plan, SPAN_TEXT(consul_alive_key(SPAN_TEXT(id), name)), &alive));
    *is_alive = alive->exists;
    return alive->exists ? allow_session(plan, id) : ERR_NONE;
}

/* ---- results --------------------------------------------------------------------------------- */

static enum err add_result(struct plan *plan, struct plan_key *key, bool has_data,
                           struct kv_results *results)
{
    const char *holder;
    if (results == NULL)
        return ERR_NONE;
    TRY(plan_holder(plan, key, &holder));
    if (results->count == results->capacity) {
        results->capacity = 2 * results->capacity + 4;
        results->at = bytes_resize(results->at, results->capacity, sizeof *results->at);
    }
    struct kv_result *result = &results->at[results->count++];
    *result = (struct kv_result){key->name, key->exists ? key : NULL, key->value, key->is_written};
    if (!has_data)
        result->value.data = (struct span){0};
    results->bytes += ENTRY_JSON_BYTES + key->name.size + result->value.data.size / 3 * 4;
    if (results->bytes <= PLAN_BYTES_MAX)
        return ERR_NONE;
    return plan_fail(plan, ERR_LIMIT, "its reply has more than 64 MiB; get fewer keys at a time");
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* Returns true if the key has this modify index. A key that the current transaction has already
 * written never matches, because no client can know its new index. */
static bool has_index(const struct plan_key *key, uint64_t index)
{
    return key->exists && !key->is_written && consul_index_of(key->id) == index;
}

static enum err store(struct plan *plan, const struct kv_op *op, struct plan_key *key,
                      uint64_t locks, const char *session)
{
    const struct plan_value *old = &key->value;
    struct plan_value value = {op->value, op->flags, locks, old->created_id, ""};
    span_to_string(value.session, sizeof value.session, SPAN_TEXT(session));
    if (key->exists && span_equal(old->data, value.data) && old->flags == value.flags &&
        old->locks == locks && strcmp(old->session, session) == 0)
        return ERR_NONE;
    TRY(plan_recall_mark(plan, key));
    plan_write(plan, key, &value);
    return ERR_NONE;
}

static enum err set(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    if (op->verb == KV_CAS && (op->index == 0 ? key->exists : !has_index(key, op->index)))
        return refuse(plan, "failed to set ", op->key, ", index is stale");
    return store(plan, op, key, 0, key->value.session);
}

static enum err lock(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    char id[CONSUL_ID_SIZE + 1];
    const char *holder;
    bool is_alive = false;
    if (normalize_id(op->session, id))
        TRY(find_alive(plan, id, &is_alive));
    if (!is_alive)
        return plan_fail(plan, ERR_ABORTED, "invalid session %s", quote(op->session).text);
    TRY(plan_holder(plan, key, &holder));
    if (strcmp(holder, id) == 0)
        return store(plan, op, key, key->value.locks, id);
    if (holder[0] != '\0')
        return refuse(plan, "failed to lock ", op->key, ", lock is already held");
    plan_add_held(plan, id, key);
    return store(plan, op, key, key->value.locks + 1, id);
}

static enum err unlock(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    const char *holder;
    TRY(plan_holder(plan, key, &holder));
    if (!is_session(op->session, holder))
        return refuse(plan, "failed to unlock ", op->key,
                      ", lock isn't held, or is held by another session");
    TRY(allow_session(plan, holder));
    plan_remove_held(plan, holder, key);
    return store(plan, op, key, key->value.locks, "");
}

static enum err write_key(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    TRY(allow_edit(plan, key));
    if (op->verb == KV_SET || op->verb == KV_CAS)
        return set(plan, op, key);
    if (op->session.size == 0)
        return plan_fail(plan, ERR_ABORTED, "missing session");
    return op->verb == KV_LOCK ? lock(plan, op, key) : unlock(plan, op, key);
}

/* Deletes a key. If it is locked, also deletes the `held` key that records the lock (layout.h). If
 * the gateway may not read the `held` key, the `held` key is kept, and is deleted when the session
 * ends. */
static enum err remove_key(struct plan *plan, struct plan_key *key)
{
    const char *holder;
    TRY(plan_holder(plan, key, &holder));
    if (holder[0] != '\0' && !key->has_unchecked_lock)
        plan_remove_held(plan, holder, key);
    plan_remove(plan, key);
    return ERR_NONE;
}

static enum err delete_key(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    if (!key->exists)
        return ERR_NONE;
    if (op->verb == KV_DELETE_CAS && !has_index(key, op->index))
        return refuse(plan, "failed to delete ", op->key, ", index is stale");
    return remove_key(plan, key);
}

static enum err delete_tree(struct plan *plan, struct span prefix)
{
    SCOPED(plan_list) list = {.prefix = prefix, .limit = CHANGES_MAX + 1, .omits_data = true};
    TRY(plan_list(plan, &list));
    for (uint32_t i = 0; i < list.count; i++) {
        TRY(allow_deletion(list.keys[i]->name, plan->rights, plan->wrong));
        TRY(remove_key(plan, list.keys[i]));
    }
    if (plan->change_count <= CHANGES_MAX)
        return ERR_NONE;
    return plan_fail(plan, ERR_LIMIT, "it makes more than %d changes; use DELETE with ?recurse",
                     CHANGES_MAX);
}

/* ---- reads and checks ------------------------------------------------------------------------ */

static enum err get_tree(struct plan *plan, struct span prefix, struct kv_results *results)
{
    SCOPED(bytes) memory = {0};
    SCOPED(plan_list) list = {.prefix = readable_prefix(plan->rights, prefix, &memory)};
    if (consul_key_is_hidden(list.prefix))
        return ERR_NONE;
    TRY(plan_list(plan, &list));
    for (uint32_t i = 0; i < list.count; i++)
        TRY(add_result(plan, list.keys[i], true, results));
    return ERR_NONE;
}

static enum err check_index(struct plan *plan, const struct kv_op *op, const struct plan_key *key)
{
    if (!key->exists)
        return refuse(plan, "failed to check index, ", op->key, " doesn't exist");
    if (has_index(key, op->index))
        return ERR_NONE;
    if (key->is_written)
        return refuse(plan, "failed index check for ", op->key, ", this transaction modifies it");
    return plan_fail(plan, ERR_PRECONDITION,
                     "failed index check for key %s, current modify index %llu != %llu",
                     quote(op->key).text, (unsigned long long)consul_index_of(key->id),
                     (unsigned long long)op->index);
}

/* A session that has ended holds no locks, even if its keys have not been cleaned up yet. */
static enum err check_session(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    const char *holder;
    bool is_alive = true;
    if (!key->exists)
        return refuse(plan, "failed to check session, ", op->key, " doesn't exist");
    TRY(plan_holder(plan, key, &holder));
    bool matches = is_session(op->session, holder);
    if (matches && holder[0] != '\0')
        TRY(find_alive(plan, holder, &is_alive));
    if (matches && is_alive)
        return ERR_NONE;
    return plan_fail(plan, ERR_PRECONDITION,
                     "failed session check for key %s, current session \"%s\" != %s",
                     quote(op->key).text, is_alive ? holder : "", quote(op->session).text);
}

static enum err check_key(struct plan *plan, const struct kv_op *op, struct plan_key *key)
{
    if (op->verb == KV_CHECK_INDEX)
        return check_index(plan, op, key);
    if (op->verb == KV_CHECK_SESSION)
        return check_session(plan, op, key);
    if (op->verb == KV_CHECK_NOT_EXISTS && key->exists)
        return refuse(plan, "", op->key, " exists");
    if (op->verb == KV_GET && !key->exists)
        return refuse(plan, "", op->key, " doesn't exist");
    return ERR_NONE;
}

/* Evaluates a read or check of an internal key (see consul_key_is_hidden) as if the key were
 * absent, even if the plan has already read it to check a lock. */
static enum err check_hidden(struct plan *plan, const struct kv_op *op, struct kv_results *results)
{
    struct plan_key absent = {.name = op->key};
    TRY(check_key(plan, op, &absent));
    return op->verb == KV_GET_OR_EMPTY ? add_result(plan, &absent, false, results) : ERR_NONE;
}

/* ---- public ---------------------------------------------------------------------------------- */

void kv_results_close(struct kv_results *results)
{
    bytes_free(results->at);
    *results = (struct kv_results){0};
}

struct consul_entry kv_result_entry(const struct plan *plan, const struct kv_result *result)
{
    const struct plan_value *value = &result->value;
    if (result->key == NULL)
        return (struct consul_entry){.key = result->name};
    uint64_t id = result->is_written ? plan_written_id(plan, result->key) : result->key->id;
    return (struct consul_entry){
        .key = result->name,
        .value = value->data,
        .session = SPAN_TEXT(value->session),
        .flags = value->flags,
        .lock_index = value->locks,
        .create_index = consul_index_of(value->created_id > 0 ? value->created_id : id),
        .modify_index = consul_index_of(id),
    };
}

enum kv_verb kv_verb_by_name(struct span name)
{
    enum kv_verb verb = KV_SET;
    while (verb < KV_UNKNOWN && !span_is(name, verb_names[verb]))
        verb++;
    return verb;
}

enum err kv_op_allow(const struct kv_op *op, const struct rights *rights,
                     char wrong[PLAN_WRONG_MAX])
{
    SCOPED(bytes) memory = {0};
    if (op->verb == KV_UNKNOWN || (op->key.size == 0 && op->verb != KV_DELETE_TREE))
        return ERR_NONE; /* the operation will fail without reading any key */
    if (!kv_verb_writes(op->verb)) {
        struct span key = is_tree(op->verb) ? readable_prefix(rights, op->key, &memory) : op->key;
        return rights_read_keys(rights, key) ? ERR_NONE
                                             : deny(rights, "--read-keys for this key", wrong);
    }
    if (consul_key_is_hidden(op->key)) {
        snprintf(wrong, PLAN_WRONG_MAX, "the key is reserved for sessions or releases");
        return ERR_DENIED;
    }
    if (op->verb != KV_DELETE_TREE)
        return allow_deletion(op->key, rights, wrong);
    bool covers = rights == NULL || rights->write.all ||
                  key_prefixes_cover(&rights->write_keys, op->key) ||
                  terms_cover_prefix(&rights->write, op->key);
    return covers ? ERR_NONE : deny(rights, "--write-keys that cover this prefix", wrong);
}

enum err kv_op_check(struct plan *plan, const struct kv_op *op)
{
    char name[CONSUL_NAME_MAX];
    struct plan_key *delay;
    if (op->key.size == 0 && op->verb != KV_DELETE_TREE)
        return plan_fail(plan, ERR_ABORTED, "Must provide key");
    if (op->verb != KV_LOCK)
        return ERR_NONE;
    TRY(plan_read(plan, SPAN_TEXT(consul_delay_key(op->key, name)), &delay));
    return delay->exists ? refuse(plan, "failed to lock ", op->key, " due to lock delay")
                         : ERR_NONE;
}

enum err kv_op_apply(struct plan *plan, const struct kv_op *op, struct kv_results *results)
{
    struct plan_key *key;
    if (op->verb == KV_UNKNOWN)
        return plan_fail(plan, ERR_ABORTED, "unknown KV verb %s", quote(op->verb_name).text);
    if (is_tree(op->verb))
        return op->verb == KV_GET_TREE ? get_tree(plan, op->key, results)
                                       : delete_tree(plan, op->key);
    if (consul_key_is_hidden(op->key))
        return check_hidden(plan, op, results);
    TRY(plan_read(plan, op->key, &key));
    if (op->verb == KV_DELETE || op->verb == KV_DELETE_CAS)
        return delete_key(plan, op, key);
    TRY(kv_verb_writes(op->verb) ? write_key(plan, op, key) : check_key(plan, op, key));
    if (op->verb == KV_CHECK_NOT_EXISTS)
        return ERR_NONE;
    return add_result(plan, key, op->verb == KV_GET || op->verb == KV_GET_OR_EMPTY, results);
}

enum err kv_delete_part(struct plan *plan, struct span prefix, struct span after, struct span *last)
{
    SCOPED(plan_list) list = {.prefix = prefix, .after = after, .omits_data = true};
    uint32_t count = 0;
    list.limit = plan_part_max(plan, prefix.size > 0 ? CHANGES_MAX : CONDITIONS_MAX);
    TRY(plan_list(plan, &list));
    for (; count < list.count; count++) {
        struct plan_key *key = list.keys[count];
        if (plan->change_count + 1 + (key->value.session[0] != '\0') > CHANGES_MAX)
            break;
        TRY(allow_deletion(key->name, plan->rights, plan->wrong));
        TRY(remove_key(plan, key));
        *last = key->name;
    }
    plan->part_count = count;
    plan->has_more = list.has_more || count < list.count;
    return ERR_NONE;
}
