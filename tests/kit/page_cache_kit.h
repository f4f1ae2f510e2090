/* page_cache_kit.h - which part of a file the operating system has cached. */
#ifndef TESTS_KIT_PAGE_CACHE_KIT_H
#define TESTS_KIT_PAGE_CACHE_KIT_H

#include "tests/kit/storage_kit.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static UNUSED size_t cached_bytes(int fd)
{
    struct stat file;
    size_t count = 0, page_size = (size_t)getpagesize();
    CHECK(fstat(fd, &file) == 0);
    size_t size = (size_t)file.st_size, pages = (size + page_size - 1) / page_size;
    unsigned char *is_cached = bytes_zeroed(pages, 1);
    void *map = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
    CHECK(map != MAP_FAILED && mincore(map, size, is_cached) == 0);
    for (size_t i = 0; i < pages; i++)
        count += is_cached[i] & 1;
    munmap(map, size);
    bytes_free(is_cached);
    return count * page_size;
}

/* Returns a descriptor of the file. A tmpfs evicts nothing. */
static UNUSED int open_and_evict(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    CHECK(fd >= 0 && fsync(fd) == 0 && posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0);
    return fd;
}

static UNUSED void wait_until_cached(int fd, size_t bytes)
{
    for (uint32_t waited_ms = 0; cached_bytes(fd) < bytes; waited_ms++) {
        CHECK(waited_ms < 20000);
        usleep(1000);
    }
}

#endif
