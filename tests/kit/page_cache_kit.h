/* page_cache_kit.h - a model of the page cache for one file, kept by replacing functions of libc.
 *
 * The real cache cannot be observed reliably: the kernel reads ahead, and it drops clean pages at
 * any time. */
#ifndef TESTS_KIT_PAGE_CACHE_KIT_H
#define TESTS_KIT_PAGE_CACHE_KIT_H

#include "tests/kit/storage_kit.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Linux shortens a request to read ahead to the window of the disk. */
enum { CACHE_PAGE_BYTES = 4096, CACHE_PAGES_MAX = 16384, CACHE_WINDOW_BYTES = 128 << 10 };

enum cache_source { CACHE_NONE, CACHE_READ, CACHE_READ_AHEAD };

static struct {
    struct stat file;
    _Atomic enum cache_source pages[CACHE_PAGES_MAX];
} page_cache;

/* Returns when the kernel has counted a wait of this thread, which a short sleep may not cause. */
static UNUSED void wait_as_for_a_disk(void)
{
    struct rusage before, after;
    CHECK(getrusage(RUSAGE_THREAD, &before) == 0);
    do {
        usleep(100);
        CHECK(getrusage(RUSAGE_THREAD, &after) == 0);
    } while (after.ru_nvcsw == before.ru_nvcsw);
}

/* Returns true if a page of the range was missing. */
static bool cache_load(int fd, off_t at, off_t size, enum cache_source source)
{
    struct stat file;
    bool was_missing = false;
    if (fstat(fd, &file) != 0 || file.st_dev != page_cache.file.st_dev ||
        file.st_ino != page_cache.file.st_ino)
        return false;
    off_t end = at + size < page_cache.file.st_size ? at + size : page_cache.file.st_size;
    for (off_t page = at / CACHE_PAGE_BYTES; page * CACHE_PAGE_BYTES < end; page++) {
        enum cache_source none = CACHE_NONE;
        was_missing |= atomic_compare_exchange_strong_explicit(
            &page_cache.pages[page], &none, source, memory_order_relaxed, memory_order_relaxed);
    }
    return was_missing;
}

/* SQLite reads with this function. */
ssize_t pread64(int fd, void *data, size_t size, off64_t at)
{
    if (cache_load(fd, at, (off_t)size, CACHE_READ))
        wait_as_for_a_disk();
    return syscall(SYS_pread64, fd, data, size, at);
}

int posix_fadvise(int fd, off_t at, off_t size, int advice)
{
    if (size == 0 || size > CACHE_WINDOW_BYTES)
        size = CACHE_WINDOW_BYTES;
    if (advice == POSIX_FADV_WILLNEED)
        cache_load(fd, at, size, CACHE_READ_AHEAD);
    return 0;
}

/* Makes this the file of the model, with none of its pages cached. */
static UNUSED void cache_evict(const char *path)
{
    CHECK(stat(path, &page_cache.file) == 0);
    CHECK(page_cache.file.st_size <= (off_t)CACHE_PAGES_MAX * CACHE_PAGE_BYTES);
    for (size_t i = 0; i < CACHE_PAGES_MAX; i++)
        page_cache.pages[i] = CACHE_NONE;
}

static UNUSED size_t cached_bytes(enum cache_source source)
{
    size_t count = 0;
    for (size_t i = 0; i < CACHE_PAGES_MAX; i++)
        count += page_cache.pages[i] == source;
    return count * CACHE_PAGE_BYTES;
}

#endif
