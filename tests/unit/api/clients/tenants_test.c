/* tenants_test.c - the limits, write ids and revocations of tenants, on each path of the api. */
#include "api/clients/clients.h"

#include "api/listeners.h"
#include "tests/kit/api_kit.h"

enum { BORN = 500, UNTIL_S = 100, PLENTY = 1000000 };

static uint64_t connections;

/* listeners.c needs these two. */
enum err frontend_open(struct frontend *frontend, struct loop *loop, void *context,
                       const struct frontend_options *options,
                       const struct frontend_handlers *handlers, void *owner)
{
    return ERR_CONFIG;
}

void frontend_close(struct frontend *frontend)
{
}

static void begin(void)
{
    open_api();
    connections = 0;
    api->authorities.count = 1;
    api->first_expiry_s = UINT64_MAX;
    api->clock_now = 1;
    api->clock_now_ms = api->base.loop.now_ms;
}

/* Connects a tenant whose name, tag and key come from `name`, and who has one limit of its own. */
static struct frontend_route connect_until(const char *name, enum client_limit limit,
                                           uint64_t value, uint64_t until)
{
    SCOPED(bytes) text = {0}, body = {0};
    const struct terms tags = {.list = {.at = {SPAN_TEXT(name)}, .count = 1}};
    struct certificate certificate = {.key = {(uint8_t)name[0]},
                                      .role = CERTIFICATE_CLIENT,
                                      .name = SPAN_TEXT(name),
                                      .until = until,
                                      .read = tags,
                                      .write = tags};
    struct signing_keys keys;
    struct authorities trusted = {.count = 1};
    struct accepted_certificate *shown;
    const char *reason;
    certificate.limits.at[limit] = value;
    signing_keys_new(&keys);
    memcpy(trusted.at[0], keys.public_key, SIGNING_KEY_SIZE);
    CHECK(certificate_sign(&certificate, &keys, &text, &reason) == ERR_NONE);
    CHECK(certificate_verify(bytes_span(&text), &trusted, &body, &reason) == ERR_NONE);
    CHECK(accepted_keys_add(&api->accepted_keys, bytes_span(&body), bytes_span(&text), &shown,
                            &reason) == ERR_NONE);
    uint64_t conn = ++connections;
    memcpy(net.peers[conn].key, certificate.key, KEY_SIZE);
    net.peers[conn].attachment = shown;
    net.peers[conn].group = limits_admit_connection(api, certificate.key);
    return (struct frontend_route){.conn = conn, .keyed = true};
}

static struct frontend_route connect_with(const char *name, enum client_limit limit, uint64_t value)
{
    return connect_until(name, limit, value, UNTIL_S);
}

static bool got(const char *reply)
{
    return strcmp(next_reply(), reply) == 0;
}

/* ---- writes ---------------------------------------------------------------------------------- */

static void put(const struct frontend_route *route, uint8_t number)
{
    SCOPED(bytes) body = {0};
    const uint8_t txid[TXID_SIZE] = {number};
    struct span tag = requesters_find(api, route).certificate->name;
    change_body_begin(&body, 1);
    change_body_add(&body, &(struct change){.tags = {.at = {tag}, .count = 1}});
    writes_put(
        api, route,
        &(struct message){
            .type = MESSAGE_PUT,
            .put = {.txid = SPAN(txid, TXID_SIZE), .born = BORN, .body = bytes_span(&body)}});
    end_turn();
}

static void ask_outcome(const struct frontend_route *route, uint8_t number, bool aborts)
{
    const uint8_t txid[TXID_SIZE] = {number};
    outcomes_request(
        api, route,
        &(struct message){
            .type = MESSAGE_OUTCOME,
            .outcome = {.txid = SPAN(txid, TXID_SIZE), .born = BORN, .abort = aborts}});
    end_turn();
}

static void abort_write(const struct frontend_route *route, uint8_t number)
{
    ask_outcome(route, number, true);
}

static uint64_t scope_of(const struct frontend_route *route)
{
    return auth_scope(&api->state, requesters_limits(api, route));
}

/* Applies an entry that has changed nothing. */
static void apply(const struct frontend_route *route, uint8_t number, enum err err)
{
    const struct effect effect = {.txid = {number},
                                  .scope = scope_of(route),
                                  .err = err,
                                  .index = KIT_INDEX,
                                  .first_id = 1,
                                  .last_id = 1,
                                  .ts = KIT_TS};
    writes_on_effect(api, &effect);
    net.replies_taken = net.reply_count;
}

TEST(puts_and_aborts_count_toward_the_limits_of_their_tenant_until_they_end)
{
    static const enum client_limit limits[] = {LIMIT_PENDING_WRITES, LIMIT_PENDING_WRITE_BYTES};
    for (size_t i = 0; i < 2 * COUNT_OF(limits); i++) {
        void (*send)(const struct frontend_route *, uint8_t) = i % 2 == 0 ? put : abort_write;
        begin();
        const struct frontend_route a = connect_with("a", limits[i / 2], 1),
                                    b = connect_with("b", limits[i / 2], 1);
        send(&a, 1);
        send(&a, 1); /* a retry is free */
        send(&b, 2);
        CHECK(got(""));
        send(&a, 2); /* but not one of another tenant's write */
        CHECK(got("E_BUSY") && got(""));
        apply(&a, 1, ERR_ABORTED);
        send(&a, 2);
        CHECK(got(""));
    }
}

TEST(each_way_to_change_nothing_counts_as_a_failed_write)
{
    static const enum err errors[] = {ERR_TXID_REUSED, ERR_ABORTED, ERR_REJECTED, EFFECT_STALE};
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        begin();
        const struct frontend_route a = connect_with("a", LIMIT_FAILED_WRITES_S, 1);
        for (uint8_t number = 1; number <= (uint8_t)(USAGE_BURST_MS / 1000); number++) {
            put(&a, number);
            CHECK(got(""));
            apply(&a, number, errors[i]);
        }
        put(&a, 99);
        CHECK(got("E_QUOTA"));
    }
}

TEST(the_same_write_id_of_another_tenant_is_another_write)
{
    begin();
    const struct frontend_route a = connect_with("a", LIMIT_CONNECTIONS, PLENTY),
                                b = connect_with("b", LIMIT_CONNECTIONS, PLENTY);
    const uint8_t txid[TXID_SIZE] = {1};
    put(&a, 1);
    put(&b, 1);
    abort_write(&b, 1);
    CHECK(got("") && pending_writes_find(&api->pending_aborts, txid, scope_of(&b)) != NULL);
    apply(&b, 1, ERR_ABORTED);
    CHECK(pending_writes_find(&api->pending_writes, txid, scope_of(&b)) == NULL);
    CHECK_NUMBER(api->pending_aborts.table.count, 0);
    CHECK(pending_writes_find(&api->pending_writes, txid, scope_of(&a)) != NULL);
    ask_outcome(&b, 1, false);
    CHECK(api->pending_reads.slots[0]->outcome.scope == scope_of(&b));
}

/* ---- reads ----------------------------------------------------------------------------------- */

static struct pending_read *add_read(const struct frontend_route *route, uint64_t block_ms)
{
    return limits_add_read(api, route, 1, MESSAGE_LIST, &(struct read_query){.block_ms = block_ms});
}

TEST(polls_and_other_reads_have_separate_limits)
{
    for (uint64_t block_ms = 0; block_ms <= 1; block_ms++) {
        begin();
        const struct frontend_route a =
            connect_with("a", block_ms > 0 ? LIMIT_LONG_POLLS : LIMIT_PENDING_READS, 1);
        struct pending_read *first = add_read(&a, block_ms);
        CHECK(add_read(&a, !block_ms) != NULL && add_read(&a, block_ms) == NULL && got("E_BUSY"));
        pending_reads_remove(&api->pending_reads, first);
        CHECK(add_read(&a, block_ms) != NULL);
    }
}

TEST(no_kind_of_page_is_sent_to_a_tenant_that_does_not_read)
{
    static const enum message_type types[] = {MESSAGE_GET_IS,           MESSAGE_LIST_IS,
                                              MESSAGE_SCAN_IS,          MESSAGE_WATCH_PAGE,
                                              MESSAGE_SCAN_AT_IS,       MESSAGE_KEY_HISTORY_IS,
                                              MESSAGE_CONSUMER_PAGE_IS, MESSAGE_PRESENCE_PAGE_IS};
    begin();
    const struct frontend_route a = connect_with("a", LIMIT_UNREAD_BYTES, PLENTY);
    net.peers[a.conn].group->unsent = PLENTY;
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        reply_send(api, &a, 1, &(struct message){.type = types[i]});
        CHECK(got("E_BUSY") && got(""));
    }
    CHECK(limits_check_reply(api, &a, &(struct message){.type = MESSAGE_PUT_DONE}));
}

TEST(a_tenant_cannot_fill_the_table_of_writes_that_wait_for_all_voters)
{
    begin();
    const struct frontend_route a = connect_with("a", LIMIT_PENDING_ACKS, 1);
    CHECK(limits_check_ack(api, &a));
    struct usage_hold hold = limits_hold(api, &a, LIMIT_PENDING_ACKS);
    CHECK(!limits_check_ack(api, &a));
    usage_release(&hold);
}

/* ---- CPU time -------------------------------------------------------------------------------- */

static void note(const struct frontend_route *route, enum message_type type)
{
    cpu_limits_note_request(api, route, &(struct message){.type = type});
}

/* Returns how many of 40 queries start at once. */
static uint32_t count_started(const struct frontend_route *route)
{
    struct pending_read *reads[40];
    uint32_t count = 0;
    for (size_t i = 0; i < COUNT_OF(reads); i++)
        count += cpu_limits_begin_query(api, reads[i] = add_read(route, 0));
    for (size_t i = 0; i < COUNT_OF(reads); i++)
        pending_reads_remove(&api->pending_reads, reads[i]);
    return count;
}

TEST(a_tenant_runs_few_queries_at_once_only_while_another_client_works)
{
    begin();
    const struct frontend_route a = connect_with("a", LIMIT_CPU_PERCENT, 99),
                                b = connect_with("b", LIMIT_CPU_PERCENT, 100);
    note(&a, MESSAGE_LIST);
    note(&b, MESSAGE_STATUS);
    CHECK_NUMBER(count_started(&a), 32);
    CHECK_NUMBER(count_started(&b), 32);
    note(&client, MESSAGE_PUT);
    CHECK_NUMBER(count_started(&a), 1);
    query_lane_note_cost(&limits_usage(api, &a)->queries, 1500);
    CHECK_NUMBER(count_started(&a), 2);
}

TEST(queries_and_replies_are_charged_whatever_time_limit_the_tenant_asks_for)
{
    for (int way = 0; way < 3; way++) {
        begin();
        const struct frontend_route a = connect_with("a", LIMIT_CPU_PERCENT, 1);
        struct pending_read *first = add_read(&a, 0), *second = add_read(&a, 0);
        note(&client, MESSAGE_PUT);
        first->query.limit_us = way == 1 ? CPU_LONG_QUERY_US : 0;
        CHECK(cpu_limits_begin_query(api, first));
        cpu_limits_end_query(api, first, way < 2 ? PLENTY : 0, 0, 0);
        if (way == 2)
            cpu_limits_charge_reply(api, &a, PLENTY);
        CHECK(limits_usage(api, &a)->queries.share.paid_us > 0);
        CHECK(!cpu_limits_begin_query(api, second));
        uint64_t limit_us, bytes = 0;
        second->query.by_key = true;
        cpu_limits_shorten(api, second, &limit_us, &bytes);
        CHECK(limit_us == CPU_SHORT_QUERY_US && bytes > 0);
    }
}

/* ---- the end of a certificate ---------------------------------------------------------------- */

/* Delivers the table of revocations as storage does: with a feed, or when the feed restarts. */
static void load_revocations(const struct revocations *table, bool is_anew)
{
    uint8_t settings[SETTINGS_COUNT * 8];
    struct span saved = table_save(&revocations_table, table);
    settings_save(&api->state.settings, settings);
    const struct message feed = {.feed = {.history = 1,
                                          .settings = SPAN(settings, sizeof settings),
                                          .revocations_changed = true,
                                          .revocations = saved}};
    const struct message watching = {.watching = {.history = 1,
                                                  .settings = SPAN(settings, sizeof settings),
                                                  .revocations = saved}};
    CHECK((is_anew ? node_state_on_watching(api, 0, &watching)
                   : node_state_on_feed(api, 0, &feed)) == ERR_NONE);
}

TEST(a_revocation_or_the_floor_ends_open_reads_however_the_table_arrives)
{
    static struct revocations table = {.count = 1};
    for (int i = 0; i < 4; i++) {
        begin();
        const struct frontend_route a = connect_with("a", LIMIT_CONNECTIONS, PLENTY),
                                    b = connect_until("b", LIMIT_CONNECTIONS, PLENTY, UNTIL_S + 1);
        add_read(&b, 1);
        add_read(&a, 1);
        table.at[0] = (struct revocation){.writer = {i < 2 ? 'a' : 0}, .until = UNTIL_S};
        load_revocations(&table, i % 2 == 1);
        CHECK(got("E_DENIED") && got("") && net.key_checks > 0);
        CHECK(!requesters_may_read(api, &a) && requesters_may_read(api, &b));
    }
}

TEST(open_reads_end_with_each_certificate_in_turn)
{
    begin();
    for (uint64_t i = 0; i < 2; i++) {
        const struct frontend_route route =
            connect_until(i == 0 ? "a" : "b", LIMIT_CONNECTIONS, PLENTY, UNTIL_S * (i + 1));
        add_read(&route, 1);
    }
    for (uint32_t i = 1; i <= 2; i++) {
        api->base.loop.now_ms += UNTIL_S * UINT64_C(1000);
        listeners_expire(api);
        CHECK(got("E_DENIED") && got("") && net.key_checks >= i);
    }
}

TEST_MAIN_FIXTURE(NULL, close_api)
