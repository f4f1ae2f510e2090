/* accepted_keys_test.c - the table of accepted certificates, and who leaves it. */
#include "api/core/accepted_keys.h"

#include "tests/kit/test.h"

static struct accepted_keys keys; /* too large for the stack */
static struct signing_keys authority;

static int tear_down(void **state)
{
    accepted_keys_close(&keys);
    return 0;
}

static void key_of(uint32_t number, uint8_t key[KEY_SIZE])
{
    memset(key, 0, KEY_SIZE);
    save_u32(key, number);
}

static struct accepted_certificate *show(uint32_t number, uint64_t until)
{
    SCOPED(bytes) text = {0}, body = {0};
    struct certificate certificate = {.role = CERTIFICATE_SERVER, .until = until};
    struct authorities trusted = {.count = 1};
    const char *reason;
    certificate.name = SPAN_TEXT("n1");
    key_of(number, certificate.key);
    memcpy(trusted.at[0], authority.public_key, SIGNING_KEY_SIZE);
    CHECK(certificate_sign(&certificate, &authority, &text, &reason) == ERR_NONE);
    CHECK(certificate_verify(bytes_span(&text), &trusted, &body, &reason) == ERR_NONE);
    struct accepted_certificate *held =
        accepted_keys_hold(&keys, certificate.key, bytes_span(&text));
    CHECK(held != NULL || accepted_keys_add(&keys, bytes_span(&body), bytes_span(&text), &held,
                                            &reason) == ERR_NONE);
    return held;
}

/* A connection that shows a certificate and closes. */
static void add(uint32_t number, uint64_t until)
{
    accepted_keys_release(show(number, until));
}

static const struct accepted_key *find(uint32_t number)
{
    uint8_t key[KEY_SIZE];
    key_of(number, key);
    return accepted_keys_find(&keys, key);
}

TEST(a_renewed_certificate_takes_the_place_of_the_old_one)
{
    signing_keys_new(&authority);
    add(1, 100);
    add(2, 100);
    add(1, 200);
    CHECK(keys.table.count == 2 && find(1)->newest->certificate.until == 200 && find(3) == NULL);
    CHECK(find(1)->newest->next == NULL);
    uint8_t key[KEY_SIZE]; /* an entry of the log has its first half */
    key_of(2, key);
    memset(key + CLIENT_WRITER_SIZE, 1, KEY_SIZE - CLIENT_WRITER_SIZE);
    CHECK(accepted_keys_find_writer(&keys, key) == find(2) &&
          accepted_keys_find(&keys, key) == NULL);
}

TEST(an_older_certificate_lasts_only_while_a_connection_holds_it)
{
    signing_keys_new(&authority);
    struct accepted_certificate *first = show(1, 100);
    add(1, 200);
    struct accepted_certificate *second = show(1, 100), *oldest = show(1, 50);
    CHECK(first == second && find(1)->newest->certificate.until == 200);
    accepted_keys_release(first);
    accepted_keys_release(oldest);
    CHECK(find(1)->newest->next == second && second->certificate.until == 100);
    accepted_keys_release(second);
    CHECK(find(1)->newest->next == NULL && find(1)->newest->certificate.until == 200);
}

/* Filled directly, since signing 16384 certificates takes a while. */
TEST(the_key_that_was_unused_for_the_longest_time_goes_first)
{
    signing_keys_new(&authority);
    CHECK(show(4, 100) != NULL); /* the oldest, but a connection holds it */
    add(1, 100);
    add(2, 100);
    CHECK(find(1) != NULL);
    keys.table.count = ACCEPTED_KEYS_MAX;
    add(3, 100);
    CHECK(find(2) == NULL && find(1) != NULL && find(3) != NULL && find(4) != NULL);
    keys.table.count = 3;
}

TEST(only_a_few_held_keys_are_examined_at_a_time)
{
    signing_keys_new(&authority);
    for (uint32_t number = 10; number < 20; number++)
        CHECK(show(number, 100) != NULL);
    add(1, 100);
    keys.table.count = ACCEPTED_KEYS_MAX;
    add(2, 100);
    CHECK(keys.table.count == ACCEPTED_KEYS_MAX + 1);
    add(3, 100); /* it continues after the keys that were examined */
    CHECK(find(1) == NULL && find(2) != NULL && find(3) != NULL && find(10) != NULL);
    keys.table.count = 12;
}

TEST(a_body_that_cannot_be_read_is_refused)
{
    const char *reason = NULL;
    struct accepted_certificate *added = NULL;
    CHECK(accepted_keys_add(&keys, SPAN("\xc0", 1), SPAN("x", 1), &added, &reason) == ERR_DENIED);
    CHECK(keys.table.count == 0 && added == NULL && reason != NULL);
}

TEST_MAIN_FIXTURE(NULL, tear_down)
