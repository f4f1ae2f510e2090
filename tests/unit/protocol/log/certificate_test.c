/* certificate_test.c - what a certificate says, and each way in which it can be wrong. */
#include "protocol/log/certificate.h"

#include "common/text.h"
#include "protocol/wire.h"
#include "tests/kit/test.h"

#include <stdio.h>

static struct signing_keys authority, other;
static struct authorities trusted;

static int set_up(void **state)
{
    signing_keys_new(&authority);
    signing_keys_new(&other);
    trusted = (struct authorities){.count = 1};
    memcpy(trusted.at[0], authority.public_key, SIGNING_KEY_SIZE);
    return 0;
}

static struct certificate example(void)
{
    struct certificate made = {.role = CERTIFICATE_CLIENT, .until = 1800000000, .changes_s = 500};
    const char *reason;
    memset(made.key, 7, KEY_SIZE);
    made.name = SPAN_TEXT("billing");
    CHECK(terms_add(&made.read, SPAN_TEXT("coke/*"), &reason));
    CHECK(terms_add(&made.read, SPAN_TEXT("common"), &reason));
    CHECK(terms_add(&made.write, SPAN_TEXT("coke/billing/*"), &reason));
    return made;
}

static enum err verify(struct span text)
{
    SCOPED(bytes) body = {0};
    struct certificate found;
    const char *reason = NULL;
    enum err err = certificate_verify(text, &trusted, &body, &reason);
    if (err == ERR_NONE)
        err = certificate_read(bytes_span(&body), &found, &reason);
    CHECK(err == ERR_NONE || reason != NULL);
    return err;
}

TEST(what_was_signed_is_read_again)
{
    SCOPED(bytes) text = {0}, body = {0};
    struct certificate made = example(), found;
    const char *reason;
    CHECK(certificate_sign(&made, &authority, &text, &reason) == ERR_NONE);
    CHECK(certificate_verify(bytes_span(&text), &trusted, &body, &reason) == ERR_NONE);
    CHECK(certificate_read(bytes_span(&body), &found, &reason) == ERR_NONE);
    CHECK(found.role == CERTIFICATE_CLIENT && span_is(found.name, "billing"));
    CHECK(found.until == 1800000000 && found.changes_s == 500 && found.bytes_s == 0);
    CHECK(memcmp(found.key, made.key, KEY_SIZE) == 0);
    CHECK(found.read.list.count == 2 && terms_cover(&found.read, SPAN_TEXT("coke/a")));
    CHECK(!terms_cover(&found.read, SPAN_TEXT("pepsi/a")));
    CHECK(!terms_cover(&found.write, SPAN_TEXT("coke/a")));
}

TEST(a_certificate_of_another_authority_is_refused)
{
    SCOPED(bytes) text = {0};
    struct certificate made = example();
    const char *reason;
    CHECK(certificate_sign(&made, &other, &text, &reason) == ERR_NONE);
    CHECK(verify(bytes_span(&text)) == ERR_DENIED);
    memcpy(trusted.at[trusted.count++], other.public_key, SIGNING_KEY_SIZE);
    CHECK(verify(bytes_span(&text)) == ERR_NONE);
}

TEST(any_changed_or_missing_letter_is_noticed)
{
    SCOPED(bytes) text = {0};
    struct certificate made = example();
    const char *reason;
    CHECK(certificate_sign(&made, &authority, &text, &reason) == ERR_NONE);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t before = text.data[i];
        text.data[i] = before == 'A' ? 'B' : 'A';
        CHECK(verify(bytes_span(&text)) == ERR_DENIED);
        text.data[i] = before;
        CHECK(verify(SPAN(text.data, i)) == ERR_DENIED);
    }
    CHECK(verify(bytes_span(&text)) == ERR_NONE);
}

TEST(a_certificate_has_at_most_4096_characters)
{
    SCOPED(bytes) text = {0};
    struct certificate made = example();
    char tags[TERMS_MAX][200];
    const char *reason;
    made.read = (struct terms){0};
    for (uint32_t i = 0; i < TERMS_MAX; i++) {
        snprintf(tags[i], sizeof tags[i], "%0150u", i);
        CHECK(terms_add(&made.read, SPAN_TEXT(tags[i]), &reason));
    }
    CHECK(certificate_sign(&made, &authority, &text, &reason) == ERR_LIMIT);
}

TEST(names_are_short_and_plain)
{
    CHECK(certificate_name_is_valid(SPAN_TEXT("n1.example.net"), CERTIFICATE_SERVER));
    CHECK(certificate_name_is_valid(SPAN_TEXT("a.b"), CERTIFICATE_CLIENT));
    CHECK(!certificate_name_is_valid(SPAN_TEXT("a..b"), CERTIFICATE_CLIENT));
    CHECK(!certificate_name_is_valid(SPAN_TEXT(".a"), CERTIFICATE_CLIENT));
    CHECK(!certificate_name_is_valid(SPAN_TEXT(""), CERTIFICATE_CLIENT));
    CHECK(!certificate_name_is_valid(SPAN_TEXT("../x"), CERTIFICATE_SERVER));
    CHECK(!certificate_name_is_valid(SPAN_TEXT("a b"), CERTIFICATE_SERVER));
    char name[CERTIFICATE_NAME_MAX + 1];
    memset(name, 'a', sizeof name);
    CHECK(certificate_name_is_valid(SPAN(name, 63), CERTIFICATE_SERVER));
    CHECK(!certificate_name_is_valid(SPAN(name, 64), CERTIFICATE_SERVER));
    CHECK(certificate_name_is_valid(SPAN(name, 100), CERTIFICATE_CLIENT));
    CHECK(!certificate_name_is_valid(SPAN(name, 101), CERTIFICATE_CLIENT));
}

/* ---- bodies that no authority should sign ---------------------------------------------------- */

/* A map with all that is required but `without`, and then one more pair. */
static void make_body(struct bytes *body, const char *without, const char *more,
                      void (*value)(struct bytes *body))
{
    static const char *const names[] = {"key", "role", "name", "until"};
    uint8_t key[KEY_SIZE] = {1};
    uint32_t count = 4 - (without != NULL) + (more != NULL);
    wire_pack_map(body, count);
    for (uint32_t i = 0; i < COUNT_OF(names); i++) {
        if (without != NULL && strcmp(without, names[i]) == 0)
            continue;
        wire_pack_text(body, SPAN_TEXT(names[i]));
        if (i == 0)
            wire_pack_bin(body, SPAN(key, sizeof key));
        else if (i == 3)
            wire_pack_u64(body, 5);
        else
            wire_pack_text(body, SPAN_TEXT(i == 1 ? "client" : "billing"));
    }
    if (more != NULL) {
        wire_pack_text(body, SPAN_TEXT(more));
        value(body);
    }
}

static enum err read(const char *without, const char *more, void (*value)(struct bytes *body))
{
    SCOPED(bytes) body = {0};
    struct certificate found;
    const char *reason;
    make_body(&body, without, more, value);
    return certificate_read(bytes_span(&body), &found, &reason);
}

static void a_number(struct bytes *body)
{
    wire_pack_u64(body, 1);
}

static void a_large_number(struct bytes *body)
{
    wire_pack_u64(body, CERTIFICATE_RATE_MAX + 1);
}

static void a_text(struct bytes *body)
{
    wire_pack_text(body, SPAN_TEXT("client"));
}

static void a_star(struct bytes *body)
{
    wire_pack_array(body, 1);
    wire_pack_text(body, SPAN_TEXT("*"));
}

static void an_empty_term(struct bytes *body)
{
    wire_pack_array(body, 1);
    wire_pack_text(body, SPAN_TEXT(""));
}

static void many_terms(struct bytes *body)
{
    wire_pack_array(body, TERMS_MAX + 1);
    for (uint32_t i = 0; i <= TERMS_MAX; i++)
        wire_pack_text(body, SPAN_TEXT("a"));
}

TEST(a_body_without_a_required_field_is_refused)
{
    CHECK(read(NULL, NULL, NULL) == ERR_NONE);
    CHECK(read("key", NULL, NULL) == ERR_DENIED);
    CHECK(read("role", NULL, NULL) == ERR_DENIED);
    CHECK(read("name", NULL, NULL) == ERR_DENIED);
    CHECK(read("until", NULL, NULL) == ERR_DENIED);
}

TEST(a_field_that_is_not_known_might_be_a_restriction)
{
    CHECK(read(NULL, "only_on_sundays", a_number) == ERR_DENIED);
    CHECK(read(NULL, "until", a_number) == ERR_DENIED); /* for the second time */
}

TEST(a_value_of_the_wrong_kind_is_refused)
{
    CHECK(read("key", "key", a_text) == ERR_DENIED);
    CHECK(read("role", "role", a_number) == ERR_DENIED);
    CHECK(read("name", "name", a_number) == ERR_DENIED);
    CHECK(read("until", "until", a_text) == ERR_DENIED);
    CHECK(read(NULL, "read", a_text) == ERR_DENIED);
    CHECK(read(NULL, "read", an_empty_term) == ERR_DENIED);
    CHECK(read(NULL, "write", many_terms) == ERR_DENIED);
    CHECK(read(NULL, "bytes_s", a_large_number) == ERR_DENIED);
    CHECK(read(NULL, "changes_s", a_text) == ERR_DENIED);
    CHECK(read(NULL, "write", a_star) == ERR_NONE);
}

TEST(only_clients_have_rights_of_their_own)
{
    SCOPED(bytes) text = {0};
    struct certificate made = example();
    const char *reason;
    made.role = CERTIFICATE_SERVER;
    CHECK(certificate_sign(&made, &authority, &text, &reason) == ERR_BAD_REQUEST);
    made.changes_s = 0;
    CHECK(certificate_sign(&made, &authority, &text, &reason) == ERR_NONE); /* without the terms */
    CHECK(verify(bytes_span(&text)) == ERR_NONE);
}

TEST_MAIN(T_FIXTURE(what_was_signed_is_read_again, set_up, NULL),
          T_FIXTURE(a_certificate_of_another_authority_is_refused, set_up, NULL),
          T_FIXTURE(any_changed_or_missing_letter_is_noticed, set_up, NULL))
