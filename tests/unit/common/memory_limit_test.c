/* memory_limit_test.c - the limit in the files of cgroups, as systemd and containers lay them out.
 */
#include "common/memory_limit.h"

#include "tests/kit/storage_kit.h"

/* `groups` is the content of /proc/self/cgroup, and `script` runs in /sys/fs/cgroup. */
static uint64_t limit_with(const char *groups, const char *script)
{
    struct kit kit = kit_make();
    kit_shell("cd %s && mkdir -p proc/self && printf '%s' > proc/self/cgroup", kit.dir, groups);
    kit_shell(
        "cd %s && mkdir -p sys/fs/cgroup && cd sys/fs/cgroup && mkdir -p a/b memory/a/b && %s",
        kit.dir, script);
    uint64_t bytes = memory_limit_bytes(kit.dir);
    kit_drop(&kit);
    return bytes;
}

TEST(the_lowest_limit_of_a_unit_and_its_slices_applies)
{
    CHECK_NUMBER(limit_with("0::/a/b\\n", "echo 7 > a/b/memory.max; echo max > a/memory.max"), 7);
    CHECK_NUMBER(limit_with("0::/a/b\\n", "echo 7 > a/b/memory.max; echo 5 > a/memory.max"), 5);
    CHECK_NUMBER(limit_with("4:memory:/a/b\\n0::/\\n", "echo 7 > memory/a/b/memory.limit_in_bytes"),
                 7);
}

TEST(a_container_has_its_limit_at_the_root)
{
    CHECK_NUMBER(limit_with("0::/\\n", "echo 7 > memory.max"), 7);
    CHECK_NUMBER(limit_with("4:memory:/docker/1\\n", "echo 7 > memory/memory.limit_in_bytes"), 7);
}

TEST(without_a_limit_the_memory_of_the_machine_applies)
{
    uint64_t bytes = limit_with("", "true");
    CHECK(bytes >= MiB(64) && bytes < UINT64_MAX / 4);
    CHECK_NUMBER(limit_with("0::/a\\n", "echo max > a/memory.max"), bytes);
    CHECK_NUMBER(
        limit_with("4:memory:/\\n", "echo 9223372036854771712 > memory/memory.limit_in_bytes"),
        bytes);
}

TEST_MAIN()
