/* release_plan_test.c - the keys, the stages and the JSON of a plan. */
#include "delivery/format/release_plan.h"
#include "tests/kit/test.h"

static void encode_sample(struct bytes *text)
{
    SCOPED(release_plan)
    plan = {.id = "0123456789abcdef",
            .state = RELEASE_STATE_RUNNING,
            .stage = 1,
            .reason = "a \"quote\"",
            .stages = "c*,100%",
            .bake_s = 300,
            .expire_s = 3600,
            .history = UINT64_MAX - 1,
            .fingerprint = {3, 17},
            .sha256 = {9}};
    release_plan_add_machine(&plan, SPAN_TEXT("b"), 2);
    release_plan_add_machine(&plan, SPAN_TEXT("canary"), 1);
    release_plan_encode(&plan, text);
}

TEST(the_key_of_a_plan_names_its_prefix)
{
    char key[RELEASE_KEY_SIZE];
    release_plan_key("web/eu/", key);
    CHECK(strcmp(key, ".release/web/eu//plan") == 0);
    CHECK(span_is(release_plan_prefix_of(SPAN_TEXT(key)), "web/eu/"));
    CHECK(!release_plan_is_watched(".release/web/plan") && !release_plan_is_watched("web//plan"));
    CHECK(!release_plan_is_watched(NULL));
}

TEST(a_stage_is_a_pattern_a_number_or_a_percentage)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    const char *const invalid[] = {"", ",", "a,", "a,,b", "0", "0%", "101%", "x%", "a b"};
    CHECK(release_plan_parse_stages("10.0.*,7,100%", stages) == 3);
    CHECK(stages[0].kind == RELEASE_STAGE_PATTERN);
    CHECK(stages[1].kind == RELEASE_STAGE_COUNT && stages[1].amount == 7);
    CHECK(stages[2].kind == RELEASE_STAGE_PERCENT && stages[2].amount == 100);
    for (size_t i = 0; i < COUNT_OF(invalid); i++)
        CHECK(release_plan_parse_stages(invalid[i], stages) == 0);
}

TEST(a_plan_survives_json)
{
    SCOPED(bytes) text = {0};
    SCOPED(bytes) again = {0};
    SCOPED(release_plan) plan = {0};
    encode_sample(&text);
    CHECK(release_plan_decode(&plan, bytes_span(&text)));
    release_plan_encode(&plan, &again);
    CHECK(span_equal(bytes_span(&text), bytes_span(&again)));
    CHECK(release_plan_is_open(&plan, UINT64_MAX - 1) && !release_plan_is_open(&plan, 1));
    CHECK(release_plan_is_admitted(&plan, "canary") && !release_plan_is_admitted(&plan, "b"));
    CHECK(release_plan_ttl_s(&plan) == 3900);
}

TEST(rounds_and_roles_survive_json)
{
    SCOPED(bytes) text = {0};
    SCOPED(release_plan) plan = {0};
    SCOPED(release_plan) read = {0};
    encode_sample(&text);
    CHECK(release_plan_decode(&plan, bytes_span(&text)) && release_plan_parse_at_once(&plan, "5%"));
    strcpy(plan.stages, "c*,100%,Approve");
    strcpy(plan.message, "why");
    plan.is_ordered = plan.asks = plan.include_unhealthy = true;
    plan.tolerate_percent = 10;
    plan.survey = RELEASE_SURVEY_DONE;
    for (enum release_role role = 0; role <= RELEASE_ROLE_LEFT; role++)
        release_plan_add_machine(&plan, SPAN(&"mnopqr"[role], 1), 1)->role = role;
    bytes_clear(&text);
    release_plan_encode(&plan, &text);
    CHECK(release_plan_decode(&read, bytes_span(&text)) &&
          read.machine_count == plan.machine_count);
    for (size_t i = 0; i < plan.machine_count; i++)
        CHECK(read.machines[i].role == plan.machines[i].role &&
              read.machines[i].stage == plan.machines[i].stage);
    CHECK(read.at_once == 5 && read.is_at_once_percent && read.asks && read.include_unhealthy);
    CHECK(read.bake_s == 300 && read.tolerate_percent == 10 && !read.no_promote &&
          read.tree[0] == 0);
    CHECK(release_plan_last_approval(&read) == 3 && strcmp(read.message, "why") == 0);
    CHECK(read.survey == RELEASE_SURVEY_DONE && release_plan_bake_s(&read) == 0);
}

/* Earlier releases store U+FFFD in place of a truncated character. */
TEST(an_overlong_message_keeps_its_start)
{
    SCOPED(bytes) sample = {0}, text = {0};
    SCOPED(release_plan) plan = {0};
    encode_sample(&sample);
    bytes_append_span(&text, SPAN_TEXT("{\"message\":\""));
    for (int i = 0; i < RELEASE_MESSAGE_SIZE - 2; i++)
        bytes_append(&text, "m", 1);
    bytes_append_span(&text, SPAN_TEXT("\ufffd\","));
    bytes_append(&text, sample.data + 1, sample.size - 1);
    CHECK(release_plan_decode(&plan, bytes_span(&text)));
    CHECK_NUMBER(strlen(plan.message), RELEASE_MESSAGE_SIZE - 2);
}

TEST(a_damaged_plan_is_rejected_or_stays_within_its_stages)
{
    SCOPED(bytes) text = {0};
    SCOPED(release_plan) plan = {0};
    encode_sample(&text);
    for (size_t at = 0; at < text.size; at++) {
        uint8_t original = text.data[at];
        CHECK(!release_plan_decode(&plan, SPAN(text.data, at)));
        for (const char *byte = "9\"[{ x"; *byte != '\0'; byte++) {
            text.data[at] = (uint8_t)*byte;
            CHECK(!release_plan_decode(&plan, bytes_span(&text)) || plan.stage <= 2);
        }
        text.data[at] = original;
    }
    text.data[strlen("{\"format\":")] = '2';
    CHECK(!release_plan_decode(&plan, bytes_span(&text)));
}

TEST_MAIN()
