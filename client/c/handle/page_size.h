/* page_size.h - how many bytes a watch or a follower asks for. If the connection breaks during a
 * page, the whole page is lost, so pages must be small enough to get through between two
 * disconnects. Pure. */
#ifndef CLIENT_C_HANDLE_PAGE_SIZE_H
#define CLIENT_C_HANDLE_PAGE_SIZE_H

#include <stdint.h>

enum { PAGE_SIZE_MIN = 32 << 10, PAGE_SIZE_MAX = 1 << 20, PAGE_SIZE_QUICK_MS = 2000 };

/* These functions return the next page size, after an interrupted and after a complete page. In
 * both the argument and the result, 0 stands for the full size. */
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
