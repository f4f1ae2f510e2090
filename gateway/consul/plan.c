#include "gateway/consul/plan.h"

#include "common/text.h"
#include "gateway/cluster/cluster_access.h"
#include "gateway/handlers/change_encode_json.h"
#include "protocol/log/conditions.h"
#include "protocol/log/private_mark.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct plan_prefix {
    struct plan_prefix *next;
    uint64_t id;
    char text[];
};

void plan_close(struct plan *plan)
{
    for (struct plan_key *key; (key = hash_table_oldest(&plan->keys)) != NULL;) {
        hash_table_remove(&plan->keys, &key->link);
        bytes_close(&key->row);
        bytes_free(key);
    }
    while (plan->prefixes != NULL) {
        struct plan_prefix *prefix = plan->prefixes;
        plan->prefixes = prefix->next;
        bytes_free(prefix);
    }
    bytes_close(&plan->versions);
}

enum err plan_fail(struct plan *plan, enum err err, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(plan->wrong, sizeof plan->wrong, format, list);
    va_end(list);
    return err;
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct plan_key *add_key(struct plan *plan, struct span name)
{
    struct plan_key *key = bytes_zeroed(1, sizeof *key + name.size + 1);
    span_to_string((char *)(key + 1), name.size + 1, name);
    key->name = SPAN(key + 1, name.size);
    hash_table_add(&plan->keys, &key->link, key->name, key);
    plan->bytes += sizeof *key + name.size;
    return key;
}

static void decode_row(const struct plan_key *key, struct change *change)
{
    uint64_t id, ts;
    struct span hash;
    enum err err = change_row_decode(bytes_span(&key->row), &id, &ts, &hash, change);
    assert(err == ERR_NONE);
}

static void copy_row(struct plan *plan, struct plan_key *key, const struct ca_row *row,
                     bool omits_data)
{
    static const uint8_t no_hash[HASH_SIZE];
    const struct consul_entry entry = consul_entry_of_row(row);
    struct change change;
    cluster_access_change(row, &change);
    if (omits_data)
        change.data = (struct span){0};
    change_row_encode(row->id, row->ts, no_hash, &change, &key->row);
    decode_row(key, &change);
    key->exists = true;
    key->id = row->id;
    key->value = (struct plan_value){.data = change.data,
                                     .flags = entry.flags,
                                     .locks = entry.lock_index,
                                     .created_id = entry.create_index - consul_index_of(0)};
    span_to_string(key->value.session, sizeof key->value.session, entry.session);
    plan->bytes += key->row.size;
}

static enum err check_size(struct plan *plan)
{
    if (plan->bytes <= PLAN_BYTES_MAX)
        return ERR_NONE;
    return plan_fail(plan, ERR_LIMIT, "its keys have more than 64 MiB; use fewer keys at a time");
}

struct lookup {
    struct plan *plan;
    struct plan_key *key;
};

static bool take_row(void *visitor, const struct ca_row *row)
{
    const struct lookup *lookup = visitor;
    copy_row(lookup->plan, lookup->key, row, false);
    return true;
}

enum err plan_peek(struct plan *plan, struct span name, struct plan_key **key)
{
    *key = hash_table_find(&plan->keys, name);
    if (*key != NULL)
        return ERR_NONE;
    *key = add_key(plan, name);
    TRY(plan->source->key(plan->source->owner, (*key)->name, take_row,
                          &(struct lookup){plan, *key}));
    return check_size(plan);
}

enum err plan_read(struct plan *plan, struct span name, struct plan_key **key)
{
    TRY(plan_peek(plan, name, key));
    (*key)->has_condition |= !(*key)->is_covered;
    return ERR_NONE;
}

/* ---- lists ----------------------------------------------------------------------------------- */

struct listing {
    struct plan *plan;
    struct plan_list *list;
    uint32_t row_count;
    struct span last; /* the key of the last row that take_listed_row accepted */
};

static bool is_listed(const struct plan_list *list, struct span name)
{
    return span_starts_with(name, list->prefix) && span_compare(name, list->after) > 0 &&
           (!consul_key_is_hidden(name) || consul_key_is_hidden(list->prefix));
}

static bool depends_on_prefix(const struct plan_list *list)
{
    return !list->is_unguarded && list->prefix.size > 0;
}

static bool take_listed_row(void *visitor, const struct ca_row *row)
{
    struct listing *listing = visitor;
    struct plan_list *list = listing->list;
    if (!is_listed(list, SPAN_OF(row->key)))
        return true;
    list->has_more = list->limit > 0 && listing->row_count == list->limit;
    if (list->has_more)
        return false;
    struct plan_key *key = hash_table_find(&listing->plan->keys, SPAN_OF(row->key));
    if (key == NULL) {
        key = add_key(listing->plan, SPAN_OF(row->key));
        copy_row(listing->plan, key, row, list->omits_data);
        key->is_covered = depends_on_prefix(list);
    }
    listing->row_count++;
    listing->last = key->name;
    return listing->plan->bytes <= PLAN_BYTES_MAX;
}

/* Adds a condition on a prefix. If the prefix was listed before, the earlier condition is kept,
 * because it is stricter. */
static void expect_prefix(struct plan *plan, struct span text, uint64_t id)
{
    for (const struct plan_prefix *other = plan->prefixes; other != NULL; other = other->next)
        if (span_is(text, other->text))
            return;
    struct plan_prefix *prefix = bytes_zeroed(1, sizeof *prefix + text.size + 1);
    span_to_string(prefix->text, text.size + 1, text);
    prefix->id = id;
    prefix->next = plan->prefixes;
    plan->prefixes = prefix;
}

static int compare_keys(const void *one, const void *other)
{
    return span_compare((*(struct plan_key *const *)one)->name,
                        (*(struct plan_key *const *)other)->name);
}

/* Fills in `list->keys`. The plan's own writes and deletions override the rows read from
 * `plan->source`. */
static void collect_keys(const struct listing *listing)
{
    struct plan_list *list = listing->list;
    const struct hash_table *keys = &listing->plan->keys;
    list->keys = bytes_zeroed(keys->count + 1, sizeof(struct plan_key *));
    for (struct plan_key *key = hash_table_oldest(keys); key != NULL;
         key = hash_table_newer(&key->link)) {
        if (!key->exists || !is_listed(list, key->name) ||
            (list->has_more && span_compare(key->name, listing->last) > 0))
            continue;
        key->has_condition |= !list->is_unguarded && list->prefix.size == 0 && !key->is_covered;
        list->keys[list->count++] = key;
    }
    qsort(list->keys, list->count, sizeof(struct plan_key *), compare_keys);
}

void plan_list_close(struct plan_list *list)
{
    bytes_free(list->keys);
    list->keys = NULL;
}

enum err plan_list(struct plan *plan, struct plan_list *list)
{
    struct listing listing = {.plan = plan, .list = list};
    SCOPED(bytes) prefix = {0};
    uint64_t id = 0;
    bytes_append_string(&prefix, list->prefix);
    TRY(plan->source->walk(plan->source->owner, SPAN(prefix.data, list->prefix.size), list->after,
                           take_listed_row, &listing, &id));
    TRY(check_size(plan));
    if (depends_on_prefix(list))
        expect_prefix(plan, list->prefix, id);
    collect_keys(&listing);
    return ERR_NONE;
}

/* ---- writing --------------------------------------------------------------------------------- */

static uint32_t add_header(struct bytes *pairs, struct span name, struct span value)
{
    wire_pack_text(pairs, name);
    wire_pack_text(pairs, value);
    return 1;
}

static uint32_t add_number(struct bytes *pairs, const char *name, uint64_t number)
{
    char digits[U64_DIGITS_MAX];
    return number > 0 ? add_header(pairs, SPAN_TEXT(name), SPAN(digits, format_u64(number, digits)))
                      : 0;
}

static bool is_field(struct span name)
{
    return span_is(name, CONSUL_CREATED_HEADER) || span_is(name, CONSUL_FLAGS_HEADER) ||
           span_is(name, CONSUL_LOCKS_HEADER) || span_is(name, CONSUL_SESSION_HEADER);
}

/* Appends the key's new headers to `out`. They are a copy of `old`, except that the headers that
 * store Consul's fields are taken from `key->value`. */
static void merge_headers(const struct plan_key *key, struct span old, struct bytes *out)
{
    const struct plan_value *own = &key->value;
    SCOPED(bytes) pairs = {0};
    struct wire_value map, name, value;
    uint32_t count = 0;
    bool has_map = old.size > 0 && wire_next(&old, &map);
    while (has_map && wire_next(&old, &name) && wire_next(&old, &value))
        count += is_field(name.bytes) ? 0 : add_header(&pairs, name.bytes, value.bytes);
    if (!consul_key_is_hidden(key->name))
        count += add_number(&pairs, CONSUL_CREATED_HEADER, own->created_id);
    count += add_number(&pairs, CONSUL_FLAGS_HEADER, own->flags);
    count += add_number(&pairs, CONSUL_LOCKS_HEADER, own->locks);
    if (own->session[0] != '\0')
        count += add_header(&pairs, SPAN_TEXT(CONSUL_SESSION_HEADER), SPAN_TEXT(own->session));
    wire_pack_map(out, count);
    bytes_append_span(out, bytes_span(&pairs));
}

/* Appends the change for a key, and returns true if it has a TTL. A deletion is sent without tags,
 * because the cluster gives it the tags of the deleted key. */
static bool encode_change(const struct plan *plan, const struct plan_key *key, struct bytes *out)
{
    static const struct span no_message;
    const struct encode_options options = {.rights = plan->rights,
                                           .ttl_s = key->ttl_s,
                                           .message = &no_message,
                                           .mark = key->exists && key->was_private ? PRIVATE_VALUE
                                                                                   : NULL};
    SCOPED(bytes) merged = {0};
    SCOPED(bytes) headers = {0};
    struct change change = {.has_key = true, .removes = true, .key = key->name};
    if (key->exists) {
        plan_old_change(key, &change);
        merge_headers(key, change.headers, &merged);
        change.headers = bytes_span(&merged);
        change.data = key->value.data;
    }
    change_encode_headers(&change, &options, &headers);
    change.headers = bytes_span(&headers);
    change_body_add(out, &change);
    return ttl_of(&change) > 0;
}

struct plan_key *plan_assume_absent(struct plan *plan, struct span name)
{
    struct plan_key *key = hash_table_find(&plan->keys, name);
    if (key == NULL) {
        key = add_key(plan, name);
        key->is_covered = true;
    }
    return key;
}

static void add_change(struct plan *plan, struct plan_key *key)
{
    plan->change_count += !key->is_written;
    key->is_written = true;
}

void plan_write(struct plan *plan, struct plan_key *key, const struct plan_value *value)
{
    if (plan->keeps_versions && key->is_written) {
        encode_change(plan, key, &plan->versions);
        plan->version_count++;
        plan->change_count++;
    }
    add_change(plan, key);
    key->exists = true;
    key->value = *value;
}

void plan_remove(struct plan *plan, struct plan_key *key)
{
    add_change(plan, key);
    key->exists = false;
    key->value = (struct plan_value){0};
}

enum err plan_recall_mark(struct plan *plan, struct plan_key *key)
{
    if (key->id != 0 || key->is_written)
        return ERR_NONE;
    return plan->source->was_private(plan->source->owner, key->name, &key->was_private);
}

void plan_old_change(const struct plan_key *key, struct change *change)
{
    struct change old = {0};
    if (key->id != 0)
        decode_row(key, &old);
    *change = (struct change){.has_key = true,
                              .key = key->name,
                              .type = old.type,
                              .tags = old.tags,
                              .ctype = old.ctype,
                              .headers = old.headers};
}

void plan_discard(struct plan *plan)
{
    plan->change_count = 0;
}

/* ---- locks ----------------------------------------------------------------------------------- */

static struct span held_name(const char *session, const struct plan_key *key,
                             char name[CONSUL_NAME_MAX])
{
    return SPAN_TEXT(consul_held_key(SPAN_TEXT(session), key->name, name));
}

/* The put needs no condition on the `held` key (the record of the lock; see layout.h), because any
 * put that changes the `held` key also changes the locked key. */
enum err plan_holder(struct plan *plan, struct plan_key *key, const char **session)
{
    char name[CONSUL_NAME_MAX];
    struct plan_key *held;
    *session = key->value.session;
    if (key->value.session[0] == '\0' || key->has_unchecked_lock)
        return ERR_NONE;
    enum err err = plan_peek(plan, held_name(key->value.session, key, name), &held);
    if (err == ERR_NONE && !held->exists)
        key->value.session[0] = '\0';
    key->has_unchecked_lock = err == ERR_DENIED;
    return key->has_unchecked_lock ? ERR_NONE : err;
}

void plan_add_held(struct plan *plan, const char *session, const struct plan_key *key)
{
    char name[CONSUL_NAME_MAX];
    plan_write(plan, plan_assume_absent(plan, held_name(session, key, name)),
               &(struct plan_value){.data = key->name});
}

void plan_remove_held(struct plan *plan, const char *session, const struct plan_key *key)
{
    char name[CONSUL_NAME_MAX];
    plan_remove(plan, plan_assume_absent(plan, held_name(session, key, name)));
}

/* ---- the put --------------------------------------------------------------------------------- */

static enum err encode_conditions(struct plan *plan, struct bytes *expect)
{
    SCOPED(bytes) items = {0};
    uint32_t count = 0;
    for (const struct plan_key *key = hash_table_oldest(&plan->keys); key != NULL;
         key = hash_table_newer(&key->link)) {
        if (key->has_condition)
            conditions_encode(
                &items,
                &(struct condition){.name = key->name, .id = key->id, .history = plan->history});
        count += key->has_condition;
    }
    for (const struct plan_prefix *at = plan->prefixes; at != NULL; at = at->next, count++)
        conditions_encode(&items, &(struct condition){.is_prefix = true,
                                                      .name = SPAN_TEXT(at->text),
                                                      .id = at->id,
                                                      .history = plan->history});
    if (count > CONDITIONS_MAX)
        return plan_fail(plan, ERR_LIMIT, "it depends on %u keys and prefixes, and %d are allowed",
                         count, CONDITIONS_MAX);
    if (count > 0)
        conditions_encode_begin(expect, count);
    bytes_append_span(expect, bytes_span(&items));
    return ERR_NONE;
}

enum err plan_encode(struct plan *plan, struct bytes *body)
{
    SCOPED(bytes) expect = {0};
    SCOPED(bytes) changes = {0};
    uint32_t count = plan->version_count;
    bool has_ttl = false;
    if (plan->change_count > CHANGES_MAX)
        return plan_fail(plan, ERR_LIMIT, "it makes more than %d changes", CHANGES_MAX);
    TRY(encode_conditions(plan, &expect));
    for (struct plan_key *key = hash_table_oldest(&plan->keys); key != NULL;
         key = hash_table_newer(&key->link)) {
        if (!key->is_written)
            continue;
        key->position = count++;
        has_ttl |= encode_change(plan, key, &changes);
    }
    const struct change_terms terms = {.expect = bytes_span(&expect),
                                       .feature_level = has_ttl ? CHANGE_LEVEL_KEYS : 0};
    change_body_begin_on(body, &terms, count);
    bytes_append_span(body, bytes_span(&plan->versions));
    bytes_append_span(body, bytes_span(&changes));
    return ERR_NONE;
}

uint64_t plan_written_id(const struct plan *plan, const struct plan_key *key)
{
    assert(key->is_written);
    return plan->first_id + key->position;
}
