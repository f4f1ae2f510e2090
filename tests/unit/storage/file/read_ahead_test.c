/* read_ahead_test.c - a file that is larger than the read-ahead window of the disk. */
#include "storage/file/read_ahead.h"

#include "tests/kit/page_cache_kit.h"

TEST(a_file_is_read_as_far_as_the_budget_allows)
{
    struct kit kit = kit_make();
    kit_shell("head -c 12M /dev/urandom > %s%s", kit.dir, "/a-wal");
    cache_evict(kit_path(&kit, "a-wal"));
    uint64_t budget = MiB(2);
    read_ahead_file(kit_path(&kit, "a"), "-wal", &budget);
    CHECK(budget == 0 && cached_bytes(CACHE_READ_AHEAD) == MiB(2));

    budget = MiB(20);
    read_ahead_file(kit_path(&kit, "missing"), "", &budget);
    read_ahead_file(kit_path(&kit, "a"), "-wal", &budget);
    CHECK(budget == MiB(8) && cached_bytes(CACHE_READ_AHEAD) == MiB(12));
    kit_drop(&kit);
}

TEST_MAIN()
