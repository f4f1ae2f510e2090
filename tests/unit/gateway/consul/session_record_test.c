#include "gateway/consul/session_record.h"

#include "tests/kit/test.h"

static struct session_terms terms_of(const char *body)
{
    SCOPED(bytes) record = {0};
    char wrong[SESSION_WRONG_MAX];
    CHECK(session_record_encode(SPAN_TEXT(body), "web1", NULL, &record, wrong) == ERR_NONE);
    return session_record_terms(bytes_span(&record));
}

TEST(a_session_lives_for_twice_its_ttl_rounded_up)
{
    CHECK(terms_of("").life_s == 0);
    CHECK(terms_of("null").life_s == 0);
    CHECK(terms_of("{\"TTL\":\"0s\"}").life_s == 0);
    CHECK(terms_of("{\"ttl\":\"1s\"}").life_s == 2);
    CHECK(terms_of("{\"TTL\":\"1.1s\"}").life_s == 3);
    CHECK(terms_of("{\"TTL\":\"24h\"}").life_s == 172800);
}

TEST(the_lock_delay_is_rounded_up_and_capped)
{
    static const struct {
        const char *body;
        uint64_t delay_s;
    } rows[] = {
        {"{}", 15},
        {"{\"LockDelay\":null}", 15},
        {"{\"LockDelay\":0}", 0},
        {"{\"LockDelay\":-1}", 0},
        {"{\"LockDelay\":\"-2000h\"}", 0},
        {"{\"LockDelay\":\"10ms\"}", 0},
        {"{\"LockDelay\":\"11ms\"}", 1},
        {"{\"LockDelay\":5}", 5},
        {"{\"LockDelay\":1000}", 0},
        {"{\"LockDelay\":2.5e9}", 3},
        {"{\"LockDelay\":\"90s\"}", 60},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        CHECK(terms_of(rows[i].body).delay_s == rows[i].delay_s);
}

TEST(invalid_settings_are_rejected_by_kind)
{
    static const struct {
        const char *body;
        enum err err;
    } rows[] = {
        {" ", ERR_BAD_REQUEST},
        {"[]", ERR_BAD_REQUEST},
        {"{\"TTL\":10}", ERR_BAD_REQUEST},
        {"{\"LockDelay\":\"\"}", ERR_BAD_REQUEST},
        {"{\"LockDelay\":1e99}", ERR_BAD_REQUEST},
        {"{\"Checks\":\"serfHealth\"}", ERR_BAD_REQUEST},
        {"{\"TTL\":\"10\"}", ERR_CONFIG},
        {"{\"TTL\":\"999ms\"}", ERR_CONFIG},
        {"{\"Behavior\":\"keep\"}", ERR_CONFIG},
        {"{\"Node\":\"\"}", ERR_CONFIG},
        {"{\"NodeChecks\":[\"serfHealth\",\"disk\"]}", ERR_UNSUPPORTED},
        {"{\"ServiceChecks\":[{\"ID\":\"web\"}]}", ERR_UNSUPPORTED},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct bytes record = {0};
        char wrong[SESSION_WRONG_MAX];
        CHECK(session_record_encode(SPAN_TEXT(rows[i].body), "web1", NULL, &record, wrong) ==
              rows[i].err);
        CHECK(record.data == NULL);
    }
}

TEST(a_request_cannot_name_the_owner)
{
    SCOPED(bytes) record = {0};
    char wrong[SESSION_WRONG_MAX];
    const struct rights owner = {.name = "web"}, other = {.name = "db"};
    const struct rights admin = {.name = "root", .write.all = true};
    CHECK(session_record_encode(SPAN_TEXT("{\"Token\":\"db\"}"), "web1", &owner, &record, wrong) ==
          ERR_NONE);
    CHECK(session_record_allows(bytes_span(&record), &owner));
    CHECK(session_record_allows(bytes_span(&record), &admin));
    CHECK(!session_record_allows(bytes_span(&record), &other));
    CHECK(!session_record_allows((struct span){0}, &owner));
    CHECK(!session_record_allows(SPAN_TEXT("{\"Token\":\"web\""), &owner));
}

TEST_MAIN()
