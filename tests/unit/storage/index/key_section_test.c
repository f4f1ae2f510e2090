/* key_section_test.c - a key or prefix has the same changes in memory, in a file, and by a scan. */
#include "storage/index/index_lookup.h"
#include "storage/index/index_reader.h"
#include "tests/kit/test.h"
#include "tests/kit/index_kit.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { CHANGES = 40000, KEY_MAX = 128 };

/* Some keys share more bytes than a cached probe has, and some paths are rare or deep. */
static struct span key_of(uint32_t offset, char text[KEY_MAX])
{
    static const char *const forms[] = {"",       "a/%u",           "a%u",
                                        "b/c/%u", "d/e/f/g/h/%u/x", "long/%060u"};
    uint32_t number = offset * 2654435761u >> 17;
    const char *form = offset % 9001 == 7 ? "rare/%u" : forms[number % COUNT_OF(forms)];
    return SPAN(text, (size_t)snprintf(text, KEY_MAX, form, number));
}

static void check_filter(const struct index_lookup *lookup, struct key_filter filter, uint32_t from)
{
    SCOPED(index_lookup_ids) ids = {0};
    char text[KEY_MAX];
    CHECK(index_lookup_key(lookup, filter, from, &ids) == ERR_NONE);
    uint32_t slot = index_lookup_ids_slot(&ids, from);
    for (uint32_t offset = from; offset < CHANGES; offset++)
        if (key_filter_matches(filter, key_of(offset, text)))
            CHECK(slot < ids.count && ids.offsets[slot++] == offset);
    CHECK(slot == ids.count);
}

static void check_filters(const struct index_lookup *lookup)
{
    char text[KEY_MAX];
    check_filter(lookup, (struct key_filter){SPAN_TEXT("rare/"), true}, 0);
    check_filter(lookup, (struct key_filter){SPAN_TEXT("none/"), true}, 0);
    check_filter(lookup, (struct key_filter){.is_prefix = true}, 300);
    for (uint32_t offset = 1; offset < CHANGES; offset += 1301) {
        struct span key = key_of(offset, text);
        if (key.size == 0)
            continue;
        check_filter(lookup, (struct key_filter){key, false}, offset % 2 * offset);
        key.size = 1 + offset % key.size;
        check_filter(lookup, (struct key_filter){key, true}, offset % 2 * offset);
    }
}

TEST(memory_and_file_find_what_a_scan_finds)
{
    static const uint8_t hash[HASH_SIZE];
    char directory[] = "/tmp/key_section.XXXXXX", path[64], text[KEY_MAX];
    SCOPED(segment_index) index = {0};
    SCOPED(index_summary) summary = {.file.size = DIGEST_SIZE};
    SCOPED(index_reader) reader = {0};
    CHECK(mkdtemp(directory) != NULL);
    snprintf(path, sizeof path, "%s/segment", directory);
    segment_index_open(&index, 1, hash);
    segment_index_add_run(&index, 1);
    for (uint32_t offset = 0; offset < CHANGES; offset++) {
        segment_index_add_change(&index, 1, hash);
        segment_keys_add(&index.keys, key_of(offset, text), offset);
    }
    check_filters(&(struct index_lookup){.memory = &index});
    CHECK(kit_write_index(path, &index, &summary) == ERR_NONE);
    CHECK(index_reader_open(&reader, path, &summary) == ERR_NONE);
    check_filters(&(struct index_lookup){.file = &reader});
    for (uint32_t offset = 0; offset < CHANGES; offset += 7) {
        struct span key = key_of(offset, text);
        for (; key.size > 0; key.size--)
            CHECK(key_summary_may_match(&summary.keys, (struct key_filter){key, true}));
    }
    CHECK(index_file_remove(path) == ERR_NONE && rmdir(directory) == 0);
}

TEST(each_prefix_is_found_among_keys_that_were_written_in_order)
{
    enum { KEYS = 2000 };
    SCOPED(segment_keys) keys = {0};
    char text[KEY_MAX];
    for (uint32_t offset = 0; offset < 2 * KEYS; offset++) {
        snprintf(text, sizeof text, "c/%04u.x", offset < KEYS ? offset : 2 * KEYS - 1 - offset);
        segment_keys_add(&keys, SPAN_TEXT(text), offset);
    }
    for (uint32_t number = 0; number < KEYS; number++) {
        const uint32_t expected[] = {number, 2 * KEYS - 1 - number};
        snprintf(text, sizeof text, "c/%04u.x", number);
        for (size_t size = strlen("c/0000"); size <= strlen(text); size++) {
            SCOPED(bytes) found = {0};
            segment_keys_find(&keys, (struct key_filter){SPAN(text, size), true}, 0, &found);
            CHECK(span_equal(bytes_span(&found), SPAN(expected, sizeof expected)));
        }
    }
}

TEST_MAIN()
