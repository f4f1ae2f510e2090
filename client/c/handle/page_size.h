/* page_size.h - chooses how many bytes a watch or a log follower requests per page. If the
 * connection breaks during a page, the whole page is lost, so pages must be small enough to get
 * through between two disconnects. These functions have no side effects. */
#ifndef CLIENT_C_HANDLE_PAGE_SIZE_H
#define CLIENT_C_HANDLE_PAGE_SIZE_H

#include <stdint.h>

enum { PAGE_SIZE_MIN = 32 << 10, PAGE_SIZE_MAX = 1 << 20, PAGE_SIZE_QUICK_MS = 2000 };

/* Both functions return the size of the next page. Call page_size_after_cut if a disconnect
 * interrupted the last page, and page_size_after_page if it arrived completely. In both `bytes` and
 * the result, 0 stands for PAGE_SIZE_MAX. */
static inline uint32_t page_size_after_cut(uint32_t bytes)
{
    uint32_t smaller = (bytes != 0 ? bytes : PAGE_SIZE_MAX) / 4;
    return smaller > PAGE_SIZE_MIN ? smaller : PAGE_SIZE_MIN;
}

static inline uint32_t page_size_after_page(uint32_t bytes, uint64_t took_ms)
{
    if (took_ms >= PAGE_SIZE_QUICK_MS)
        return bytes;
    return 2 * bytes < PAGE_SIZE_MAX ? 2 * bytes : 0;
}

#endif
