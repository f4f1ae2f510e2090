/* state_digest_test.c - what a digest of keys covers, and what it hides. */
#include "delivery/format/state_digest.h"

#include "tests/kit/test.h"

static struct state_row row(const char *key, const char *data, uint64_t id)
{
    return (struct state_row){.key = SPAN_TEXT(key), .data = SPAN_TEXT(data), .id = id};
}

static struct state_digests digests_of(struct state_row one)
{
    struct state_digests digests = {0};
    state_digests_add(&digests, &one, 1);
    return digests;
}

static bool have_same_secret(struct state_row one, struct state_row other)
{
    const struct state_digests first = digests_of(one), second = digests_of(other);
    return state_digest_equal(&first.secret, &second.secret);
}

static bool have_same_shared(struct state_row one, struct state_row other)
{
    const struct state_digests first = digests_of(one), second = digests_of(other);
    return state_digest_equal(&first.shared, &second.shared);
}

TEST(names_bytes_and_marks_count_but_ids_do_not)
{
    struct state_row plain = row("ab", "c", 1), executable = plain, private = plain;
    executable.is_executable = private.is_private = true;
    CHECK(have_same_secret(plain, row("ab", "c", 2)) && have_same_shared(plain, row("ab", "c", 2)));
    CHECK(!have_same_secret(plain, row("a", "bc", 1)) &&
          !have_same_secret(plain, row("ab", "", 1)));
    CHECK(!have_same_secret(plain, executable) && !have_same_secret(plain, private));
}

TEST(a_key_that_marks_a_folder_does_not_count)
{
    CHECK(have_same_secret(row("a/", "", 1), row("b/", "", 2)));
    CHECK(!have_same_secret(row("a/", "x", 1), row("b/", "x", 2)));
}

TEST(the_shared_digest_does_not_depend_on_a_private_value)
{
    struct state_row one = row("key", "1234", 7), guess = row("key", "0000", 7), later = one;
    one.is_private = guess.is_private = later.is_private = true;
    later.id++;
    CHECK(have_same_shared(one, guess) && !have_same_secret(one, guess));
    CHECK(!have_same_shared(one, later) && have_same_secret(one, later));
}

TEST(removing_rows_in_any_order_undoes_adding_them)
{
    const struct state_row rows[] = {row("a", "1", 1), row("b", "2", 2), row("c", "3", 3)};
    struct state_digests digests = {0}, expected = digests_of(rows[1]);
    state_digests_add(&digests, &rows[2], -1);
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        state_digests_add(&digests, &rows[i], 1);
    state_digests_add(&digests, &rows[0], -1);
    CHECK(memcmp(&digests, &expected, sizeof digests) == 0);
}

TEST_MAIN()
