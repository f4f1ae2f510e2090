/* Also tests kv_ops.c, plan.c and session_plan.c: they run against keys in memory. */
#include "gateway/consul/txn_ops.h"

#include "common/text.h"
#include "gateway/consul/session_plan.h"
#include "delivery/format/row_header.h"
#include "protocol/log/conditions.h"
#include "tests/kit/test.h"

#include <stdio.h>

#define ONE "aaaaaaaa-0000-0000-0000-000000000001"
#define TWO "aaaaaaaa-0000-0000-0000-000000000002"

#define OP(verb, key, more)    "{'KV':{'Verb':'" verb "','Key':'" key "'" more "}}"
#define BY(verb, key, session) OP(verb, key, ",'Session':'" session "'")

enum { ROWS_MAX = 1200 };

static struct ca_row rows[ROWS_MAX]; /* sorted by key */
static size_t row_count;
static uint64_t last_id;
static struct bytes bodies[32]; /* the rows point into them */
static size_t body_count;
static const struct rights *rights;

/* Of the last transaction. Strings have single quotes. */
static char reply[4096], conditions[4096], wrong[PLAN_WRONG_MAX];

static size_t position_of(struct span key)
{
    size_t at = 0;
    while (at < row_count && span_compare(SPAN_OF(rows[at].key), key) < 0)
        at++;
    return at;
}

static struct ca_row *find(struct span key)
{
    size_t at = position_of(key);
    return at < row_count && span_equal(SPAN_OF(rows[at].key), key) ? &rows[at] : NULL;
}

static void apply(const struct change *change)
{
    struct ca_row *row = &rows[position_of(change->key)];
    if (find(change->key) != NULL)
        memmove(row, row + 1, (size_t)(&rows[--row_count] - row) * sizeof *row);
    last_id++;
    if (change->removes)
        return;
    memmove(row + 1, row, (size_t)(&rows[row_count++] - row) * sizeof *row);
    *row = (struct ca_row){.id = last_id,
                           .has_key = true,
                           .key = {change->key.data, change->key.size},
                           .data = {change->data.data, change->data.size},
                           .headers = {change->headers.data, change->headers.size}};
}

static void put(const char *key, const char *data)
{
    apply(&(struct change){.key = SPAN_TEXT(key), .data = SPAN_TEXT(data)});
}

static enum err read_key(void *owner, struct span key, plan_visit *visit, void *visitor)
{
    if (find(key) != NULL)
        visit(visitor, find(key));
    return span_is(key, "unreadable") ? ERR_IO : ERR_NONE;
}

static enum err walk(void *owner, struct span prefix, struct span after, plan_visit *visit,
                     void *visitor, uint64_t *id)
{
    *id = last_id;
    for (size_t at = 0; at < row_count; at++)
        if (span_starts_with(SPAN_OF(rows[at].key), prefix) &&
            span_compare(SPAN_OF(rows[at].key), after) > 0 && !visit(visitor, &rows[at]))
            break;
    return ERR_NONE;
}

static enum err was_private(void *owner, struct span key, bool *is_private)
{
    *is_private = span_is(key, "secret");
    return ERR_NONE;
}

static const struct plan_source source = {read_key, walk, was_private, NULL};

static void replace(char *text, char from, char to)
{
    while ((text = strchr(text, from)) != NULL)
        *text = to;
}

static void note_conditions(struct span expect)
{
    struct conditions_walk each;
    struct condition one;
    size_t size = 0;
    for (conditions_begin(&each, expect); conditions_next(&each, &one);)
        size +=
            (size_t)snprintf(conditions + size, sizeof conditions - size, "%.*s%s=%llu ",
                             (int)min_u64(one.name.size, strlen(CONSUL_ALIVE_PREFIX)),
                             one.name.data, one.is_prefix ? "*" : "", (unsigned long long)one.id);
}

static enum err commit(struct plan *plan)
{
    struct change_walk changes;
    struct change change;
    conditions[0] = '\0';
    if (plan->change_count == 0)
        return ERR_NONE;
    struct bytes *body = &bodies[body_count++];
    TRY(plan_encode(plan, body));
    note_conditions(change_body_terms(bytes_span(body)).expect);
    plan->first_id = last_id + 1;
    for (change_walk_begin(&changes, bytes_span(body)); change_walk_next(&changes, &change);)
        apply(&change);
    return ERR_NONE;
}

static enum err run(const char *items)
{
    static char text[16 << 10];
    SCOPED(txn_ops) ops = {0};
    SCOPED(plan) plan = {.source = &source, .rights = rights};
    SCOPED(bytes) out = {0};
    snprintf(text, sizeof text, "[%s]", items);
    replace(text, '\'', '"');
    TRY(txn_ops_read(&ops, SPAN_TEXT(text), rights, wrong));
    TRY(txn_ops_apply(&ops, &plan));
    TRY(commit(&plan));
    txn_ops_write(&ops, &plan, &out);
    span_to_string(reply, sizeof reply, bytes_span(&out));
    replace(reply, '"', '\'');
    return ERR_NONE;
}

/* Checks that the reply contains `part`, and that the put had this many changes. */
static void expect(const char *items, uint64_t change_count, const char *part)
{
    uint64_t before = last_id;
    assert_int_equal(run(items), ERR_NONE);
    if (strstr(reply, part) == NULL)
        fail_msg("%s is not in %s", part, reply);
    assert_int_equal(last_id - before, change_count);
}

/* Returns true if another plan must follow. */
static bool clean(const char *id, uint32_t part_max)
{
    SCOPED(plan) plan = {.source = &source, .part_max = part_max};
    CHECK(session_plan_clean(&plan, SPAN_TEXT(id)) == ERR_NONE && commit(&plan) == ERR_NONE);
    return plan.has_more;
}

static bool renew(const char *id)
{
    SCOPED(plan) plan = {.source = &source};
    const struct plan_key *record;
    CHECK(session_plan_renew(&plan, SPAN_TEXT(id), &record) == ERR_NONE);
    CHECK(commit(&plan) == ERR_NONE);
    return record != NULL;
}

static enum err destroy(const char *id)
{
    SCOPED(plan) plan = {.source = &source, .rights = rights};
    TRY(session_plan_destroy(&plan, SPAN_TEXT(id)));
    return commit(&plan);
}

static void expire_one(void)
{
    apply(&(struct change){.key = SPAN_TEXT(CONSUL_ALIVE_PREFIX ONE), .removes = true});
}

static const char *many_sets(unsigned count)
{
    static char text[12 << 10];
    size_t size = 0;
    for (unsigned i = 0; i < count; i++)
        size += (size_t)sprintf(text + size, "%s" OP("set", "k%u", ""), i > 0 ? "," : "", i);
    return text;
}

/* The sessions have the ids 1 to 4. */
static int set_up(void **state)
{
    put(CONSUL_SESSION_PREFIX ONE, "{\"Token\":\"app\"}");
    put(CONSUL_ALIVE_PREFIX ONE, "");
    put(CONSUL_SESSION_PREFIX TWO, "{\"Token\":\"other\"}");
    put(CONSUL_ALIVE_PREFIX TWO, "");
    return 0;
}

static int tear_down(void **state)
{
    while (body_count > 0)
        bytes_close(&bodies[--body_count]);
    row_count = last_id = 0;
    rights = NULL;
    return 0;
}

TEST(a_write_keeps_the_creation_and_is_skipped_if_it_changes_nothing)
{
    expect(OP("set", "a", ",'Value':'eA==','Flags':18446744073709551615"), 1,
           "'Flags':18446744073709551615,'Value':null,'CreateIndex':6,'ModifyIndex':6");
    assert_string_equal(conditions, "a=0 ");
    expect(OP("set", "/a", ",'value':'eQ\\n=='"), 1, "'CreateIndex':6,'ModifyIndex':7");
    assert_string_equal(conditions, "a=5 ");
    expect(OP("set", "a", ",'Value':'eQ=='"), 0, "'CreateIndex':6,'ModifyIndex':7");
    expect(OP("get", "a", ""), 0, "'Flags':0,'Value':'eQ==','CreateIndex':6,'ModifyIndex':7");
    expect(OP("delete", "a", "") "," OP("set", "a", ""), 1, "'CreateIndex':8,'ModifyIndex':8");
    expect(OP("set", "secret", ""), 1, "'Errors':null");
    CHECK(row_is_private(find(SPAN_TEXT("secret"))) && !row_is_private(find(SPAN_TEXT("a"))));
}

TEST(indexes_are_compared_as_in_consul)
{
    expect(OP("cas", "a", ",'Index':1"), 0, "failed to set key \\'a\\', index is stale");
    expect(OP("delete-cas", "a", ",'Index':9"), 0, "'Results':[],'Errors':null");
    expect(OP("cas", "a", ""), 1, "'ModifyIndex':6");
    expect(OP("cas", "a", ""), 0, "index is stale");
    expect(OP("delete-cas", "a", ""), 0, "failed to delete key");
    expect(OP("check-index", "a", ",'Index':5"), 0, "current modify index 6 != 5");
    expect(OP("set", "a", ",'Flags':1") "," OP("cas", "a", ",'Index':6"), 0, "'OpIndex':1");
    expect(OP("check-index", "a", ",'Index':6") "," OP("delete-cas", "a", ",'Index':6"), 1,
           "'ModifyIndex':6");
}

TEST(all_failures_are_reported_and_nothing_is_written)
{
    expect(OP("set", "a", "") "," OP("check-not-exists", "a", "") ",{}," OP("Get", "a", ""), 0,
           "{'Results':null,'Errors':[{'OpIndex':1,'What':'key \\'a\\' exists'},"
           "{'OpIndex':2,'What':'unknown KV verb \\'Get\\''}]}");
    expect(OP("get", "a", "") "," OP("get-tree", "", ""), 0,
           "'Errors':[{'OpIndex':1,'What':'Must provide key'}],'Index':0");
    CHECK(run(OP("get", "unreadable", "")) == ERR_IO);
}

TEST(a_tree_shows_earlier_operations_and_needs_one_condition)
{
    put("t/a", "1");
    put("t/c", "3");
    expect(OP("set", "t/b", "") "," OP("delete", "t/c", "") "," OP("get-tree", "t/", ""), 2,
           "'Key':'t/a','Flags':0,'Value':'MQ==','CreateIndex':6,'ModifyIndex':6}},"
           "{'KV':{'LockIndex':0,'Key':'t/b','Flags':0,'Value':null,'CreateIndex':8,"
           "'ModifyIndex':8}}]");
    expect(OP("delete-tree", "t", "") "," OP("check-not-exists", "t/a", ""), 2, "'Results':[]");
    assert_string_equal(conditions, "t*=8 ");
    put("u", "");
    expect(OP("delete-tree", "", ""), 1, "'Results':[]");
    assert_string_equal(conditions, "u=11 ");
}

TEST(a_lock_has_one_holder)
{
    expect(BY("lock", "a", "AAAAAAAA-0000-0000-0000-000000000001"), 2, "'Session':'" ONE "'");
    assert_string_equal(conditions, "_consul/delay/=0 a=0 _consul/alive/=2 ");
    expect(BY("lock", "a", ONE), 0, "'LockIndex':1");
    expect(BY("lock", "a", TWO), 0, "lock is already held");
    expect(BY("unlock", "a", TWO), 0, "is held by another session");
    expect(BY("check-session", "a", ONE) "," OP("set", "b", ""), 1, "'Errors':null");
    assert_string_equal(conditions, "a=5 _consul/alive/=2 b=0 ");
    expect(BY("unlock", "a", ONE) "," BY("lock", "a", TWO), 3, "'LockIndex':2");
    expect(OP("set", "a", ""), 1, "'LockIndex':0,'Key':'a','Flags':0,'Value':null,'Session':'" TWO);
    expect(OP("delete", "a", ""), 2, "'Errors':null");
    CHECK(row_count == 5);
}

TEST(a_lock_needs_a_living_session_and_no_delay)
{
    char name[CONSUL_NAME_MAX];
    expect(BY("lock", "a", ONE), 2, "'Errors':null");
    expire_one();
    expect(BY("check-session", "a", ONE), 0, "current session \\'\\' != ");
    expect(BY("lock", "a", ONE), 0, "invalid session");
    expect(BY("lock", "a", TWO), 0, "lock is already held");
    expect(BY("unlock", "a", ""), 0, "missing session");
    put(consul_delay_key(SPAN_TEXT("b"), name), "");
    expect(BY("lock", "b", TWO), 0, "due to lock delay");
}

TEST(a_renewal_depends_on_the_life_of_its_session)
{
    put(CONSUL_SESSION_PREFIX ONE, "{\"TTL\":\"10s\"}");
    CHECK(renew(ONE));
    assert_string_equal(conditions, "_consul/alive/=2 _consul/sessio=5 ");
    expire_one();
    CHECK(!renew(ONE) && last_id == 7);
}

TEST(cleaning_frees_and_delays_only_the_keys_of_a_session_that_has_ended)
{
    expect(BY("lock", "a", ONE) "," BY("lock", "b", ONE), 4, "'Errors':null");
    CHECK(!clean(ONE, 0) && last_id == 8);
    put("b", "breaks the lock");
    expect(BY("lock", "b", TWO), 2, "'Errors':null");
    expire_one();
    CHECK(clean(ONE, 1) && find(SPAN_TEXT(CONSUL_SESSION_PREFIX ONE)) != NULL);
    CHECK(!clean(ONE, 1) && find(SPAN_TEXT(CONSUL_SESSION_PREFIX ONE)) == NULL);
    expect(BY("check-session", "a", "") "," BY("check-session", "b", TWO), 0, "'Errors':null");
    expect(BY("lock", "a", TWO), 0, "due to lock delay");
}

TEST(a_destroyed_session_keeps_its_terms_until_its_keys_are_freed)
{
    put(CONSUL_SESSION_PREFIX ONE, "{\"Behavior\":\"delete\"}");
    expect(BY("lock", "a", ONE), 2, "'Errors':null");
    CHECK(destroy(ONE) == ERR_NONE && !renew(ONE));
    CHECK(!clean(ONE, 0) && find(SPAN_TEXT("a")) == NULL);
    CHECK(strstr(conditions, " a=") != NULL); /* another session may have taken the key since */
    expect(BY("lock", "a", TWO), 0, "due to lock delay");
}

TEST(another_token_destroys_a_session_only_if_it_may_write_all_its_keys)
{
    static struct rights app = {.name = "app"};
    const char *reason;
    CHECK(key_prefixes_add(&app.write_keys, SPAN_TEXT("a"), &reason));
    CHECK(key_prefixes_add(&app.write_keys, SPAN_TEXT("b"), &reason));
    expect(BY("lock", "a", TWO) "," BY("lock", "b", TWO), 4, "'Errors':null");
    for (const char *own = "ab"; *own != '\0'; own++) { /* either may be listed first */
        static struct rights half = {.name = "app", .write_keys.list.count = 1};
        half.write_keys.list.at[0] = SPAN(own, 1);
        rights = &half;
        CHECK(destroy(TWO) == ERR_DENIED);
    }
    rights = &app;
    CHECK(destroy(TWO) == ERR_NONE && find(SPAN_TEXT(CONSUL_ALIVE_PREFIX TWO)) == NULL);
}

TEST(a_restored_header_is_not_a_lock)
{
    expect(BY("lock", "a", ONE), 2, "'Errors':null");
    const struct ca_row locked = *find(SPAN_TEXT("a"));
    expect(BY("unlock", "a", ONE), 2, "'Errors':null");
    apply(&(struct change){.key = SPAN_TEXT("a"), .headers = SPAN_OF(locked.headers)});
    expect(OP("get", "a", ""), 0, "'Value':null,'CreateIndex'");
    expect(BY("lock", "a", TWO), 2, "'Session':'" TWO);
}

TEST(hidden_keys_are_absent_even_if_a_lock_has_read_them)
{
    expect(BY("lock", "a", ONE) "," OP("get", CONSUL_ALIVE_PREFIX ONE, ""), 0, "doesn't exist");
    expect(BY("lock", "a", ONE) "," OP("get-tree", "_", "") "," OP("get-tree", CONSUL_ROOT, ""), 2,
           "'Errors':null");
    CHECK(strstr(reply, CONSUL_ROOT) == NULL);
    expect(OP("get-or-empty", CONSUL_ALIVE_PREFIX ONE, ""), 0, "'ModifyIndex':0");
    CHECK(run(OP("delete-tree", CONSUL_ROOT, "")) == ERR_DENIED);
}

TEST(a_token_uses_only_its_own_keys_and_sessions)
{
    static struct rights app = {.name = "app"};
    const char *reason;
    expect(BY("lock", "app/b", TWO), 2, "'Errors':null");
    rights = &app;
    CHECK(key_prefixes_add(&app.write_keys, SPAN_TEXT("app/"), &reason));
    CHECK(run(OP("set", "app/b", "")) == ERR_DENIED && run(OP("get", "app/b", "")) == ERR_DENIED);
    CHECK(key_prefixes_add(&app.read_keys, SPAN_TEXT("app/"), &reason));
    expect(BY("lock", "app/a", ONE), 2, "'Errors':null");
    CHECK(run(BY("lock", "app/c", TWO)) == ERR_DENIED);
    CHECK(run(BY("unlock", "app/b", TWO)) == ERR_DENIED);
    CHECK(run(BY("check-session", "app/b", TWO)) == ERR_DENIED);
    CHECK(run(OP("get-tree", "ap", "")) == ERR_DENIED && run(OP("set", "x", "")) == ERR_DENIED);
    CHECK(run(OP("delete-tree", "absent/", "")) == ERR_DENIED);
    CHECK(run(OP("delete", "x", "")) == ERR_DENIED && run(OP("delete-cas", "x", "")) == ERR_DENIED);
}

TEST(malformed_and_large_transactions_are_rejected)
{
    static const char *const malformed[] = {"{",
                                            "1",
                                            "{'KV':[]}",
                                            "{'KV':{'Key':1}}",
                                            OP("set", "a\\u0000", ""),
                                            OP("set", "a", ",'Value':'eA'"),
                                            OP("set", "a", ",'Flags':-1")};
    for (size_t i = 0; i < COUNT_OF(malformed); i++)
        CHECK(run(malformed[i]) == ERR_BAD_REQUEST);
    CHECK(run("{'Service':{}}") == ERR_UNSUPPORTED);
    CHECK(run(many_sets(TXN_OPS_MAX + 1)) == ERR_LIMIT);
    expect(many_sets(TXN_OPS_MAX), TXN_OPS_MAX, "'Results':[{");
}

TEST(a_part_of_a_tree_leaves_room_for_the_held_key)
{
    static char names[CHANGES_MAX - 1][8];
    struct span last;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        snprintf(names[i], sizeof names[i], "t/%04zu", i);
        put(names[i], "");
    }
    expect(BY("lock", "t/z", ONE), 2, "'Errors':null");
    SCOPED(plan) first = {.source = &source};
    CHECK(kv_delete_part(&first, SPAN_TEXT("t/"), (struct span){0}, &last) == ERR_NONE);
    CHECK(first.has_more && span_is(last, "t/1022") && commit(&first) == ERR_NONE);
    SCOPED(plan) second = {.source = &source};
    CHECK(kv_delete_part(&second, SPAN_TEXT("t/"), last, &last) == ERR_NONE);
    CHECK(!second.has_more && commit(&second) == ERR_NONE && row_count == 4);
}

TEST(a_shared_plan_has_a_change_for_each_value)
{
    SCOPED(plan) plan = {.source = &source, .keeps_versions = true};
    for (const char *value = "xyyz"; *value != '\0'; value++) {
        const struct kv_op op = {.verb = KV_SET, .key = SPAN_TEXT("a"), .value = SPAN(value, 1)};
        CHECK(kv_op_apply(&plan, &op, NULL) == ERR_NONE);
    }
    CHECK(commit(&plan) == ERR_NONE && last_id == 7);
    CHECK(span_is(SPAN_OF(find(SPAN_TEXT("a"))->data), "z"));
}

TEST_MAIN_FIXTURE(set_up, tear_down)
