/* key_prefetch_test.c - state.db in and out of the cache of the operating system. */
#include "storage/state/key_prefetch.h"

#include "storage/state/state.h"
#include "tests/kit/storage_kit.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEYS = 1024, ROW_BYTES = 3000 }; /* a page each */

static void add_names(struct string_table *names, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "%04u", i * 389 % KEYS);
        string_table_add(names, SPAN_TEXT(name));
    }
}

/* Rows are stored in the order of their keys, so the order of add_names() jumps through the file.
 */
static void create_state(const char *path)
{
    static const uint8_t value[ROW_BYTES];
    SCOPED(state) state = {0};
    CHECK(state_open(&state, path) == ERR_NONE && state_begin(&state) == ERR_NONE);
    for (uint32_t i = 0; i < KEYS; i++) {
        char name[16];
        struct state_key row = {.id = i + 1, .row = SPAN(value, sizeof value)};
        snprintf(name, sizeof name, "%04u", i);
        CHECK(state_keys_put(&state.keys, SPAN_TEXT(name), &row) == ERR_NONE);
    }
    CHECK(store_commit(&state.store) == ERR_NONE && store_empty_wal(&state.store) == ERR_NONE);
}

static size_t cached_pages(int fd)
{
    static unsigned char is_cached[2 * KEYS];
    struct stat file;
    size_t count = 0;
    CHECK(fstat(fd, &file) == 0 && (size_t)file.st_size < sizeof is_cached * 4096);
    void *map = mmap(NULL, (size_t)file.st_size, PROT_READ, MAP_SHARED, fd, 0);
    memset(is_cached, 0, sizeof is_cached);
    CHECK(map != MAP_FAILED && mincore(map, (size_t)file.st_size, is_cached) == 0);
    for (size_t i = 0; i < sizeof is_cached; i++)
        count += is_cached[i] & 1;
    munmap(map, (size_t)file.st_size);
    return count * (size_t)getpagesize() / 4096;
}

TEST(the_pages_of_all_keys_are_cached_afterwards)
{
    struct kit kit = kit_make();
    SCOPED(state) state = {0};
    SCOPED(string_table) names = {0};
    add_names(&names, KEYS);
    create_state(kit_path(&kit, "state.db"));
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    int fd = open(state.store.path, O_RDONLY | O_CLOEXEC);
    CHECK(fd >= 0 && posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0);
    if (cached_pages(fd) < KEYS / 2) /* a tmpfs evicts nothing */
        CHECK(key_prefetch_is_needed(&state.keys, &names));
    key_prefetch(&state.store, &names);
    CHECK(cached_pages(fd) >= KEYS);
    CHECK(!key_prefetch_is_needed(&state.keys, &names));
    CHECK(state_begin(&state) == ERR_NONE);
    CHECK(state_commit(&state, &(struct apply_mark){.index = 1}, 1) == ERR_NONE);
    CHECK(store_empty_wal(&state.store) == ERR_NONE); /* no reader is left */
    state_close(&state);
    close(fd);
    kit_drop(&kit);
}

TEST_MAIN(T(the_pages_of_all_keys_are_cached_afterwards))
