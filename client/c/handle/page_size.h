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

enum { PAGE_ROWS = 2000, PAGE_ROWS_MAX = 10000, PAGE_BYTES_DOUBLINGS_MAX = 2 };

/* Returns how often a follower doubles its pages after a full one, up to the limits of the
 * protocol. They grow while round trips take much of their time. So they stay small, and need
 * little memory, if the node is near, the link is narrow, or either side is busy. */
static inline uint32_t page_size_doublings(uint32_t doublings, uint64_t took_ms,
                                           uint64_t round_trip_ms)
{
    enum { DISTANT_MS = 10, TRANSFER_MS_MAX = 250 };
    uint64_t transfer_ms =
        3 * round_trip_ms < TRANSFER_MS_MAX ? 3 * round_trip_ms : TRANSFER_MS_MAX;
    uint64_t quick_ms = round_trip_ms >= DISTANT_MS ? round_trip_ms + transfer_ms : 0;
    if (took_ms < quick_ms)
        return doublings + (PAGE_ROWS << doublings < PAGE_ROWS_MAX);
    return doublings - (took_ms >= 2 * quick_ms && doublings > 0);
}

#endif
