/* The tags that a change loses, and the filter that proves that it loses none. */
#include "protocol/log/lost_tags.h"

#include "storage/apply/directory_tags.h"
#include "tests/kit/test.h"

static const char *const names[] = {"a/x", "a/y", "b/x", "c"};

static struct texts tags_of(uint32_t bits)
{
    struct texts tags = {0};
    for (uint32_t i = 0; i < COUNT_OF(names); i++)
        if ((bits >> i & 1) != 0)
            tags.at[tags.count++] = SPAN_TEXT(names[i]);
    return tags;
}

static void check_tags(const struct texts *found, uint32_t bits)
{
    const struct texts wanted = tags_of(bits);
    CHECK_NUMBER(found->count, wanted.count);
    for (uint32_t i = 0; i < wanted.count; i++)
        CHECK(span_equal(found->at[i], wanted.at[i]));
}

TEST(a_reader_sees_only_the_lost_tags_that_match_its_terms)
{
    const struct texts path = {.at = {SPAN_TEXT("a/*")}, .count = 1};
    for (uint32_t before = 0; before < 16; before++)
        for (uint32_t after = 0; after < 16; after++) {
            struct texts former = tags_of(before), tags = tags_of(after), found;
            SCOPED(bytes) lost = {0};
            lost_tags_encode(&former, &tags, &lost);
            CHECK((lost.size > 0) == ((before & ~after) != 0));
            lost_tags_decode(bytes_span(&lost), &found);
            check_tags(&found, before & ~after);
            CHECK(!lost_tags_is_departure(&tags, &found));
            (void)lost_tags_select(bytes_span(&lost), &path, &found);
            check_tags(&found, before & ~after & 3);
        }
}

TEST(a_departure_keeps_only_the_key_and_its_row_gives_the_lost_tags_back)
{
    const uint8_t hash[HASH_SIZE] = {1};
    struct texts lost = tags_of(3), found;
    struct change change = {.has_key = true,
                            .key = SPAN_TEXT("k"),
                            .type = 7,
                            .data = SPAN_TEXT("v"),
                            .ctype = SPAN_TEXT("t"),
                            .tags = tags_of(4)};
    SCOPED(bytes) row = {0};
    CHECK(!lost_tags_is_made_departure(&change));
    lost_tags_make_departure(&change, &lost);
    CHECK(lost_tags_is_made_departure(&change) && lost_tags_is_departure(&change.tags, &lost));
    change_row_encode(1, 2, hash, &change, &row);
    CHECK(lost_tags_of_row(bytes_span(&row)).size == 0);
    lost_tags_add_to_row(&lost, 0, &row);
    lost_tags_decode(lost_tags_of_row(bytes_span(&row)), &found);
    check_tags(&found, 3);

    uint64_t id, ts;
    struct span read_hash;
    CHECK(change_row_decode(bytes_span(&row), &id, &ts, &read_hash, &change) == ERR_NONE);
    CHECK(change.removes && span_is(change.key, "k") && change.type == 0);
    CHECK(change.data.size + change.ctype.size == 0);
    check_tags(&change.tags, 3);
}

TEST(the_filter_of_directories_never_hides_a_loss)
{
    static const char *const keys[] = {"k", "d/1", "d/2", "d/e/1", "f/1"};
    struct directory_tags filter = {.slots = bytes_zeroed(DIRECTORY_TAGS_SLOTS, sizeof(uint64_t))};
    uint32_t proofs = 0;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        uint32_t live[COUNT_OF(keys)] = {0};
        for (uint32_t i = 0; i < COUNT_OF(keys); i++)
            *directory_tags_slot(&filter, SPAN_TEXT(keys[i])) = DIRECTORY_TAGS_NONE;
        for (uint64_t step = 0; step < 12; step++) {
            uint64_t drawn = hash_keyed(filter.key, SPAN(&(uint64_t){seed * 12 + step}, 8));
            uint32_t key = drawn % COUNT_OF(keys),
                     bits = (drawn >> 8) % 3 == 0 ? drawn >> 16 & 15 : 5;
            const struct texts tags = tags_of(bits);
            bool may_lose = directory_tags_may_lose(&filter, SPAN_TEXT(keys[key]), &tags);
            CHECK(may_lose || (live[key] & ~bits) == 0);
            proofs += !may_lose && live[key] != 0;
            directory_tags_add(&filter, SPAN_TEXT(keys[key]), &tags);
            live[key] = bits;
        }
    }
    CHECK(proofs > 1000);
    bytes_free(filter.slots);
}

TEST_MAIN()
