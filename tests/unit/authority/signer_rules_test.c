/* signer_rules_test.c - who gets a certificate, and when. */
#include "authority/signer_rules.h"

#include "tests/kit/test.h"

enum { NOW_S = 1800000000, FOR_S = 90 * SIGNER_DAY_S };

static const struct enroll_request web1 = {.host = "web1", .key = {7}};

static struct signer_facts first_request(void)
{
    return (struct signer_facts){
        .group = SPAN_TEXT("edge"),
        .for_s = FOR_S,
        .now_s = NOW_S,
        .request = &web1,
        .writer = {.kind = SIGNER_KIND_TICKET, .name = SPAN_TEXT("edge-ticket")}};
}

static struct signer_facts daily_request(void)
{
    struct signer_facts facts = first_request();
    facts.writer = facts.holder = (struct signer_holder){.kind = SIGNER_KIND_MACHINE,
                                                         .name = SPAN_TEXT("edge.web1.3f9a2c"),
                                                         .key = {7},
                                                         .until_s = NOW_S + FOR_S};
    facts.is_up_to_date = true;
    return facts;
}

static enum signer_step step_of(const struct signer_facts *facts)
{
    return signer_rules_decide(facts).step;
}

static bool is_refused(const struct signer_facts *facts, const char *words)
{
    const struct signer_decision decision = signer_rules_decide(facts);
    return decision.step == SIGNER_STEP_REFUSE && strstr(decision.reason, words) != NULL;
}

static enum signer_kind kind_of(const char *name, const char *write_prefix)
{
    const struct certificate certificate = {
        .role = CERTIFICATE_CLIENT,
        .name = SPAN_TEXT(name),
        .write_keys.list = {.at = {SPAN_TEXT(write_prefix)}, .count = 1}};
    return signer_rules_kind(SPAN_TEXT("edge"), &certificate);
}

TEST(a_member_of_the_group_has_both_its_name_and_its_permission)
{
    CHECK_NUMBER(kind_of("edge-ticket", ".enroll/edge/requests/"), SIGNER_KIND_TICKET);
    CHECK_NUMBER(kind_of("edge.a.3f9a2c", ".enroll/edge/requests/"), SIGNER_KIND_MACHINE);
    CHECK_NUMBER(kind_of("edge.a.3f9a2c", "app/"), SIGNER_KIND_OTHER);
    CHECK_NUMBER(kind_of("edge-ticket", ".enroll/"), SIGNER_KIND_OTHER);
    CHECK_NUMBER(kind_of("edge.a", ".enroll/edge/requests/"), SIGNER_KIND_OTHER);
    CHECK_NUMBER(kind_of("edge", ".enroll/edge/requests/"), SIGNER_KIND_OTHER);
    CHECK_NUMBER(kind_of("edge2-ticket", ".enroll/edge2/requests/"), SIGNER_KIND_OTHER);
    const struct certificate server = {
        .role = CERTIFICATE_SERVER,
        .name = SPAN_TEXT("edge-ticket"),
        .write_keys.list = {.at = {SPAN_TEXT(".enroll/edge/requests/")}, .count = 1}};
    CHECK_NUMBER(signer_rules_kind(SPAN_TEXT("edge"), &server), SIGNER_KIND_OTHER);
}

TEST(only_a_valid_ticket_enrolls_a_new_key)
{
    struct signer_facts facts = first_request();
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_ENROLL);
    CHECK_NUMBER(signer_rules_decide(&facts).until_s, NOW_S + FOR_S);
    facts.writer.is_revoked = true;
    CHECK(is_refused(&facts, "revoked"));
    facts.writer = daily_request().writer;
    CHECK(is_refused(&facts, "neither"));
    facts.writer = (struct signer_holder){0};
    CHECK(is_refused(&facts, "neither"));
    facts.request = NULL;
    CHECK(is_refused(&facts, "malformed"));
}

TEST(a_machine_asks_only_for_its_own_certificate)
{
    struct signer_facts facts[3] = {daily_request(), daily_request(), daily_request()};
    facts[0].writer.name = SPAN_TEXT("edge.web2.3f9a2c");
    facts[1].writer.kind = SIGNER_KIND_OTHER;
    facts[2].writer.is_revoked = true;
    for (size_t i = 0; i < COUNT_OF(facts); i++)
        CHECK(is_refused(&facts[i], i < 2 ? "neither" : "wrote the request was revoked"));
}

TEST(only_a_valid_certificate_of_an_unknown_machine_is_adopted)
{
    struct signer_facts facts = first_request();
    struct certificate shown[5];
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        shown[i] = (struct certificate){
            .role = CERTIFICATE_CLIENT,
            .name = SPAN_TEXT("edge.web1.3f9a2c"),
            .key = {7},
            .until = NOW_S + 1,
            .write_keys.list = {.at = {SPAN_TEXT(".enroll/edge/requests/")}, .count = 1}};
    shown[1].until = NOW_S;
    shown[2].name = SPAN_TEXT("edge-ticket");
    shown[3].key[KEY_SIZE - 1] = 1;
    shown[4].write_keys.list.count = 0;
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        CHECK(signer_rules_adopts(&facts, &shown[i]) == (i == 0));
    facts.holder.kind = SIGNER_KIND_OTHER;
    CHECK(!signer_rules_adopts(&facts, &shown[0]));
    facts.holder = (struct signer_holder){.is_revoked = true};
    CHECK(is_refused(&facts, "revoked"));
}

TEST(only_its_own_newer_certificate_prolongs_a_machine)
{
    const struct signer_facts facts = daily_request();
    struct certificate shown[4];
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        shown[i] = (struct certificate){
            .name = facts.holder.name, .key = {7}, .until = facts.holder.until_s + 1};
    shown[1].until--;
    shown[2].name = SPAN_TEXT("edge.web2.3f9a2c");
    shown[3].key[KEY_SIZE - 1] = 1;
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        CHECK(signer_rules_lost_renewal(&facts, &shown[i]) == (i == 0));
}

TEST(a_known_key_must_match_its_name_in_full)
{
    struct signer_facts facts[4];
    for (size_t i = 0; i < COUNT_OF(facts); i++) {
        facts[i] = first_request();
        facts[i].holder = daily_request().holder;
    }
    facts[0].holder.key[KEY_SIZE - 1] = 1;
    facts[1].holder.name = SPAN_TEXT("edge.Web1.3f9a2c");
    facts[2].holder.kind = SIGNER_KIND_OTHER;
    facts[3].holder.is_revoked = true;
    for (size_t i = 0; i < COUNT_OF(facts); i++)
        CHECK(is_refused(&facts[i], i < 3 ? "another name" : "revoked"));
}

TEST(the_check_applies_to_every_use_of_a_ticket_and_to_nothing_else)
{
    struct signer_facts facts = daily_request();
    facts.needs_check = true;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_REPEAT);
    facts.writer = first_request().writer;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_CHECK);
    facts.holder = (struct signer_holder){0};
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_CHECK);
}

TEST(a_certificate_is_renewed_after_half_of_its_time_even_on_a_full_day)
{
    struct signer_facts facts = daily_request();
    facts.is_day_full = true;
    facts.now_s += FOR_S / 2 - 1;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_REPEAT);
    facts.now_s++;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_RENEW);
}

TEST(new_permissions_come_with_a_later_expiry_even_if_the_validity_is_shortened)
{
    struct signer_facts facts = daily_request();
    facts.is_up_to_date = false;
    facts.for_s = FOR_S / 10;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_RENEW);
    CHECK_NUMBER(signer_rules_decide(&facts).until_s, NOW_S + FOR_S + 1);
}

TEST(new_names_have_limits)
{
    struct signer_facts facts = first_request();
    struct enroll_request request = web1;
    memset(request.host, 'h', ENROLL_HOST_MAX);
    facts.request = &request;
    facts.group = SPAN_TEXT("a-group-with-29-characters-xx");
    CHECK(is_refused(&facts, "100 characters"));
    facts.group.size--;
    CHECK_NUMBER(step_of(&facts), SIGNER_STEP_ENROLL);
    facts.is_day_full = true;
    CHECK(is_refused(&facts, "--per-day"));
    request.key[0] = 0;
    CHECK(is_refused(&facts, "zero"));
}

TEST(only_machines_that_expired_90_days_ago_and_are_not_revoked_are_forgotten)
{
    struct signer_holder holder = daily_request().holder, ticket = first_request().writer;
    uint64_t due_s = holder.until_s + UINT64_C(90) * SIGNER_DAY_S;
    CHECK(!signer_rules_forgets(&holder, due_s - 1) && signer_rules_forgets(&holder, due_s));
    holder.is_revoked = true;
    CHECK(!signer_rules_forgets(&holder, due_s) && !signer_rules_forgets(&ticket, due_s));
}

TEST_MAIN()
