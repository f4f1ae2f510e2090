#include "gateway/http/tokens.h"

#include "tests/kit/test.h"

#include <stdio.h>

/* Of any token. */
#define HASH "9b8e4c8f0b6d5cf9e7d2a9e2e3b0c3c1c9f4a5b6d7e8f9a0b1c2d3e4f5a6b7c8"

static struct tokens tokens;
static char wrong[TOKENS_WRONG_MAX];

static enum err read_text(const char *text)
{
    tokens_close(&tokens);
    return tokens_read(&tokens, SPAN_TEXT(text), wrong);
}

static struct rights *first(void)
{
    return tokens_find_hash(&tokens, tokens.lines.oldest->key.data);
}

static void check_refused(const char *text, const char *sentence)
{
    CHECK(read_text(text) == ERR_CONFIG);
    assert_string_equal(wrong, sentence);
    tokens_close(&tokens);
}

static void hash_text(const char *token, char hex[2 * HASH_SIZE + 1])
{
    struct hash_state state;
    uint8_t hash[HASH_SIZE];
    hash_begin(&state);
    hash_add(&state, SPAN_TEXT(token));
    hash_end(&state, hash);
    for (size_t i = 0; i < HASH_SIZE; i++)
        snprintf(hex + 2 * i, 3, "%02X", hash[i]);
}

TEST(a_file_as_people_write_it_is_read)
{
    char text[512], hash[2 * HASH_SIZE + 1];
    hash_text("secret", hash);
    snprintf(text, sizeof text, "\xef\xbb\xbf# who may\r\n\r\n  billing\tcoke/*,common - %s \r\n",
             hash);
    CHECK(read_text(text) == ERR_NONE && tokens.count == 1);
    const struct rights *rights = tokens_find(&tokens, SPAN_TEXT("secret"));
    CHECK(rights != NULL && tokens_find(&tokens, SPAN_TEXT("Secret")) == NULL);
    assert_string_equal(rights->name, "billing");
    CHECK(rights->read.list.count == 2 && rights->write.list.count == 0 && !rights->read.all);
    assert_string_equal((const char *)rights->read.list.at[0].data, "coke/*"); /* has its NUL */
    assert_string_equal((const char *)rights->read.list.at[1].data, "common");
    tokens_close(&tokens);
}

TEST(the_first_line_of_a_repeated_token_counts)
{
    CHECK(read_text("a x - " HASH) == ERR_NONE);
    struct rights *old = rights_acquire(first());
    CHECK(read_text("a x - " HASH "\nb * * " HASH) == ERR_NONE && tokens_have(&tokens, old));
    CHECK(read_text("b * * " HASH "\na x - " HASH) == ERR_NONE && !tokens_have(&tokens, old));
    rights_release(old);
    tokens_close(&tokens);
}

TEST(only_a_token_in_use_has_parsed_permissions)
{
    CHECK(read_text("a x - " HASH) == ERR_NONE && tokens.active.count == 0);
    struct rights *used = rights_acquire(first());
    tokens_release_idle(&tokens, 1);
    CHECK(first() == used);
    rights_release(used);
    tokens_release_idle(&tokens, 2);
    CHECK(first() == used); /* which restarts the count */
    tokens_release_idle(&tokens, 2);
    CHECK(tokens.active.count == 1);
    tokens_release_idle(&tokens, 2);
    CHECK(tokens.active.count == 0 && terms_cover(&first()->read, SPAN_TEXT("x")));
    tokens_close(&tokens);
}

TEST(a_line_may_end_with_cr_alone)
{
    CHECK(read_text("# who may\ra x y " HASH "\r") == ERR_NONE && tokens.count == 1);
    CHECK(read_text("#\r\n#\r#\n\rwrong") == ERR_CONFIG && strstr(wrong, "line 5:") != NULL);
    tokens_close(&tokens);
}

TEST(rights_that_changed_are_others)
{
    CHECK(read_text("a x,y z " HASH) == ERR_NONE);
    struct rights *old = rights_acquire(first());
    CHECK(tokens_have(&tokens, old));
    CHECK(read_text("a x y,z " HASH) == ERR_NONE);
    CHECK(!tokens_have(&tokens, old));
    CHECK(read_text("a x,y z " HASH) == ERR_NONE && tokens_have(&tokens, old));
    CHECK(read_text("") == ERR_NONE && !tokens_have(&tokens, old));
    rights_release(old);
    CHECK(read_text("a * - " HASH) == ERR_NONE);
    old = rights_acquire(first());
    CHECK(read_text("a - - " HASH " monitor") == ERR_NONE && !tokens_have(&tokens, old));
    CHECK(read_text("a - - " HASH) == ERR_NONE && !tokens_have(&tokens, old));
    CHECK(read_text("a - * " HASH) == ERR_NONE && !tokens_have(&tokens, old));
    rights_release(old);
}

TEST(limits_follow_the_hash_and_are_not_permissions)
{
    static const char *const invalid[] = {"streams",  "streams=",   "streams=0",
                                          "stream=1", "streams=1k", "streams=18446744073709551617"};
    char text[256];
    CHECK(read_text("a x z " HASH) == ERR_NONE);
    struct rights *old = rights_acquire(first());
    CHECK(read_text("a x z " HASH " writes_in_flight=7\twrites=5000 ") == ERR_NONE);
    const uint64_t *limits = first()->limits.at;
    CHECK(limits[HTTP_LIMIT_WRITES] == 5000 && limits[HTTP_LIMIT_WRITES_IN_FLIGHT] == 7);
    CHECK(limits[HTTP_LIMIT_STREAMS] == 0 && tokens_have(&tokens, old));
    rights_release(old);
    for (size_t i = 0; i < COUNT_OF(invalid); i++) {
        snprintf(text, sizeof text, "a x z " HASH " %s", invalid[i]);
        CHECK(read_text(text) == ERR_CONFIG && strstr(wrong, " read_threads") != NULL);
    }
    tokens_close(&tokens);
}

TEST(mistakes_are_named_with_their_line)
{
    check_refused(
        "\na * *",
        "line 2: a line must be NAME READ WRITE HASH; changeagent-gateway --new-token prints one");
    check_refused("a/b * * " HASH,
                  "line 1: a name must have 1 to 32 characters from a-z A-Z 0-9 . _ -");
    check_refused("a x* * " HASH, "line 1: * is allowed only at the end, after a slash: PATH/*");
    check_refused("a x, * " HASH, "line 1: a tag must have at least one byte");
    check_refused("a * * 5f",
                  "line 1: the last word must be the hash of the token: 64 hexadecimal digits");
}

TEST(key_prefixes_follow_the_hash_and_are_permissions)
{
    CHECK(read_text("a - - " HASH " read_keys=a%20b/ streams=3 write_keys=c/") == ERR_NONE);
    struct rights *old = rights_acquire(first());
    CHECK(rights_read_keys(old, SPAN_TEXT("a b/x")) && !rights_read_keys(old, SPAN_TEXT("c/")));
    CHECK(rights_expect_prefix(old, SPAN_TEXT("c/")) && !rights_expect_prefix(old, SPAN_TEXT("c")));
    CHECK(read_text("a - - " HASH " read_keys=a%20b/ write_keys=c/") == ERR_NONE);
    CHECK(tokens_have(&tokens, old));
    CHECK(read_text("a - - " HASH " write_keys=a%20b/ write_keys=c/") == ERR_NONE);
    CHECK(!tokens_have(&tokens, old));
    rights_release(old);
    CHECK(read_text("a - - " HASH " read_keys=") == ERR_CONFIG);
    CHECK(read_text("a - - " HASH " read_keys=a%00") == ERR_CONFIG);
    check_refused("a - - " HASH " read_keys=a%2",
                  "line 1: in a key prefix, write a percent sign as %25");
}

TEST_MAIN()
